// SPDX-License-Identifier: Apache-2.0
//! Compilation of an [`XPath`]: refuses what Java's compiler refuses, applies the limits, and inserts the budget's
//! checkpoints.

use std::mem;
use std::ops::RangeInclusive;

use xpath_eval::{
    Axis, Expr, FilterExpr, FunctionCall, LocationPath, PathExpr, PrimaryExpr, QName, RelationalOp,
};

use super::XPath;
use super::budget::Checkpoint;

/// The longest expression, in bytes.
const LENGTH_MAX: usize = 4096;
/// How deeply parentheses, brackets and signs may nest. The library's parser recurses through a dozen calls for each level.
const NESTING_MAX: usize = 32;
/// The greatest height of the parsed tree, which a chain of operators adds to. Java allows 100 operators in all.
const HEIGHT_MAX: usize = 128;
/// Bytes of a literal that cost as much as one operator.
const LITERAL_BYTES_PER_STEP: u64 = 16;

pub(super) fn compile(text: &str) -> Result<XPath, String> {
    if text.len() > LENGTH_MAX {
        return Err(format!("it is longer than {LENGTH_MAX} bytes"));
    }
    if nesting(text) > NESTING_MAX {
        return Err(format!("it nests deeper than {NESTING_MAX} levels"));
    }
    let mut expression =
        xpath_eval::parse(text).map_err(|error| error.to_string().escape_debug().to_string())?;
    let cost = instrument(&mut expression, 0)?;
    let call_depth = cost.call_depth.max(1);
    Ok(XPath {
        expression,
        call_depth,
    })
}

/// The deepest nesting outside literals, where each sign of a run counts as a level.
fn nesting(text: &str) -> usize {
    let (mut deepest, mut depth, mut signs, mut quote) = (0, 0_usize, 0, None);
    for c in text.chars().filter(|c| !c.is_whitespace()) {
        signs = if c == '-' && quote.is_none() {
            signs + 1
        } else {
            0
        };
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (None, '"' | '\'') => quote = Some(c),
            (None, '(' | '[') => depth += 1,
            (None, ')' | ']') => depth = depth.saturating_sub(1),
            _ => {}
        }
        deepest = deepest.max(depth + signs);
    }
    deepest
}

/// What one evaluation of an expression costs, apart from the nodes that it visits.
#[derive(Clone, Copy, Default)]
struct Cost {
    steps: u64,
    /// How often a string from the body may be copied on its way out of the expression.
    call_depth: u64,
}

impl Cost {
    const fn of(steps: u64) -> Self {
        Self {
            steps,
            call_depth: 0,
        }
    }

    fn and(self, other: Self) -> Self {
        Self {
            steps: self.steps + other.steps,
            call_depth: self.call_depth.max(other.call_depth),
        }
    }
}

/// Checks an expression that has `depth` ancestors, and inserts checkpoints into it.
fn instrument(expression: &mut Expr, depth: usize) -> Result<Cost, String> {
    if depth >= HEIGHT_MAX {
        return Err(format!("it chains more than {HEIGHT_MAX} operators"));
    }
    let depth = depth + 1;
    let cost = match expression {
        Expr::Equality(left, _, right) | Expr::Relational(left, _, right) => {
            let cost = instrument(left, depth)?.and(instrument(right, depth)?);
            if is_node_set(left) && is_node_set(right) {
                count_nodes(left);
                count_nodes(right);
            }
            cost
        }
        Expr::Or(left, right)
        | Expr::And(left, right)
        | Expr::Union(left, right)
        | Expr::Additive(left, _, right)
        | Expr::Multiplicative(left, _, right) => {
            instrument(left, depth)?.and(instrument(right, depth)?)
        }
        Expr::Negate(operand) => instrument(operand, depth)?,
        Expr::Path(PathExpr::Location(path)) => location(path, depth)?,
        Expr::Path(PathExpr::Filter(start)) => filter(start, depth)?,
        Expr::Path(PathExpr::FilterLocation(start, path)) => {
            filter(start, depth)?.and(location(path, depth)?)
        }
    };
    Ok(cost.and(Cost::of(1)))
}

fn location(path: &mut LocationPath, depth: usize) -> Result<Cost, String> {
    let mut cost = Cost::of(path.steps.len() as u64);
    let mut steps = path.steps.iter_mut().peekable();
    while let Some(step) = steps.next() {
        // An axis that includes the node itself keeps its nodes when the budget is exceeded, so it needs a checkpoint.
        let keeps_nodes = match step.axis {
            Axis::SelfAxis | Axis::AncestorOrSelf => true,
            Axis::DescendantOrSelf => steps.peek().is_none_or(|next| next.axis != Axis::Child),
            _ => false,
        };
        if keeps_nodes || !step.predicates.is_empty() {
            cost = cost.and(predicates(&mut step.predicates, depth)?);
        }
    }
    Ok(cost)
}

fn filter(filter: &mut FilterExpr, depth: usize) -> Result<Cost, String> {
    let cost = match &mut filter.primary {
        PrimaryExpr::Parenthesized(inner) => instrument(inner, depth)?,
        PrimaryExpr::Function(function) => call(function, depth)?,
        PrimaryExpr::Literal(text) => Cost::of(text.len() as u64 / LITERAL_BYTES_PER_STEP),
        PrimaryExpr::Variable(_) | PrimaryExpr::Number(_) => Cost::default(),
    };
    match filter.predicates.is_empty() {
        true => Ok(cost),
        false => Ok(cost.and(predicates(&mut filter.predicates, depth)?)),
    }
}

/// Puts a checkpoint before the predicates, which charges their cost for each node.
fn predicates(predicates: &mut Vec<Expr>, depth: usize) -> Result<Cost, String> {
    let mut cost = Cost::of(1);
    for predicate in predicates.iter_mut() {
        cost = cost.and(instrument(predicate, depth)?);
    }
    predicates.insert(0, checkpoint(Checkpoint::Predicates(cost.steps)));
    Ok(Cost { steps: 0, ..cost })
}

fn call(function: &mut FunctionCall, depth: usize) -> Result<Cost, String> {
    let (name, count) = (function.name.local.as_str(), function.args.len());
    // Java looks a prefixed function up when it is called, and fails then.
    if function.name.prefix.is_none() {
        let arity = arity(name)
            .ok_or_else(|| format!("XPath 1.0 has no function {}()", name.escape_debug()))?;
        if !arity.contains(&count) {
            return Err(format!("{name}() does not take {count} arguments"));
        }
    }
    // `translate` searches its second argument for each character of its first.
    let passes = match (name, function.args.get(1)) {
        (
            "translate",
            Some(Expr::Path(PathExpr::Filter(FilterExpr {
                primary: PrimaryExpr::Literal(from),
                ..
            }))),
        ) => 1 + from.len() as u64 / LITERAL_BYTES_PER_STEP,
        ("translate", _) => {
            return Err("the second argument of translate() must be a literal".to_owned());
        }
        _ => 1,
    };
    let mut cost = Cost::default();
    for argument in &mut function.args {
        cost = cost.and(instrument(argument, depth)?);
    }
    Ok(Cost {
        steps: cost.steps.saturating_mul(passes).min(u64::from(u32::MAX)),
        call_depth: cost.call_depth + passes,
    })
}

/// How many arguments a function of the core library takes [XPath 1.0 §4].
fn arity(function: &str) -> Option<RangeInclusive<usize>> {
    Some(match function {
        "last" | "position" | "true" | "false" => 0..=0,
        "local-name" | "namespace-uri" | "name" | "string" | "string-length"
        | "normalize-space" | "number" => 0..=1,
        "count" | "id" | "boolean" | "not" | "lang" | "sum" | "floor" | "ceiling" | "round" => {
            1..=1
        }
        "starts-with" | "contains" | "substring-before" | "substring-after" => 2..=2,
        "substring" => 2..=3,
        "translate" => 3..=3,
        "concat" => 2..=usize::MAX,
        _ => return None,
    })
}

/// Whether the value can have several nodes. The only function that returns nodes is `id`, which finds none without a DTD.
fn is_node_set(expression: &Expr) -> bool {
    match expression {
        Expr::Union(..) | Expr::Path(PathExpr::Location(_) | PathExpr::FilterLocation(..)) => true,
        Expr::Path(PathExpr::Filter(FilterExpr {
            primary: PrimaryExpr::Parenthesized(inner),
            ..
        })) => is_node_set(inner),
        _ => false,
    }
}

/// Rewrites `operand` to `(operand)[(position() > 1 or $start) and $node]`.
fn count_nodes(operand: &mut Expr) {
    let (position, one) = (
        function("position", Vec::new()),
        primary(PrimaryExpr::Number(1.0)),
    );
    let is_later = Expr::Relational(position.into(), RelationalOp::Gt, one.into());
    let start = Expr::Or(is_later.into(), checkpoint(Checkpoint::OperandStart).into());
    let count = Expr::And(start.into(), checkpoint(Checkpoint::OperandNode).into());
    let inner = mem::replace(operand, primary(PrimaryExpr::Number(0.0)));
    *operand = Expr::Path(PathExpr::Filter(FilterExpr {
        primary: PrimaryExpr::Parenthesized(inner.into()),
        predicates: vec![count],
    }));
}

/// `boolean($checkpoint)`: the call tells the evaluator that the predicate does not depend on a node's position.
fn checkpoint(checkpoint: Checkpoint) -> Expr {
    function(
        "boolean",
        vec![primary(PrimaryExpr::Variable(checkpoint.name()))],
    )
}

fn function(name: &str, args: Vec<Expr>) -> Expr {
    let name = QName {
        prefix: None,
        local: name.to_owned(),
    };
    primary(PrimaryExpr::Function(FunctionCall { name, args }))
}

fn primary(primary: PrimaryExpr) -> Expr {
    let predicates = Vec::new();
    Expr::Path(PathExpr::Filter(FilterExpr {
        primary,
        predicates,
    }))
}
