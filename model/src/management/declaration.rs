// SPDX-License-Identifier: Apache-2.0
//! The one declaration of every attribute and operation, read from `members.txt` at the first use.
//!
//! The engine selects handlers and audit lines by it, and the web server builds its MBeans from it. The file's header
//! describes the format.

use std::sync::LazyLock;

use super::Kind;

static CLASSES: LazyLock<Vec<Class>> = LazyLock::new(|| parse(include_str!("members.txt")));

/// The members of one kind of resource.
#[derive(Debug)]
pub struct Class {
    /// The kind, such as `Queue`.
    pub kind: &'static str,
    /// The class that implements it in Artemis.
    pub java_name: &'static str,
    /// Its attributes.
    pub attributes: Vec<Attribute>,
    /// Its operations, setters included; the signatures of one name are adjacent.
    pub operations: Vec<Operation>,
}

/// An attribute.
#[derive(Debug)]
pub struct Attribute {
    /// Its name, such as `MessageCount`.
    pub name: &'static str,
    /// The method that reads it, `get…` or `is…`.
    pub getter: String,
    /// Its Java type, by the simple name.
    pub of: &'static str,
    /// What else is declared.
    pub notes: Notes,
}

/// One signature of an operation.
#[derive(Debug)]
pub struct Operation {
    /// Its name.
    pub name: &'static str,
    /// The names and Java types of its parameters.
    pub parameters: Vec<(&'static str, &'static str)>,
    /// The Java type of its result.
    pub result: &'static str,
    /// What else is declared.
    pub notes: Notes,
}

/// What is declared about a member besides its signature.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Notes {
    /// The configuration supplies the attribute's value.
    pub is_configured: bool,
    /// Only cluster members or the console use the member, so the MBean lacks it.
    pub is_internal: bool,
    /// Why the operation is not supported, or what to use in its place.
    pub refusal: Option<&'static str>,
    /// For a method that Artemis lacks: the one that shows or changes the same there.
    pub counterpart: Option<&'static str>,
    /// The id and the text of Artemis's audit log line.
    pub audit: Option<(u32, &'static str)>,
    /// What the result shows of bodies and properties.
    pub shown: Option<Shown>,
}

/// What a result shows of bodies and properties. It selects the [rule](super::reading) that a call must pass.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Shown {
    /// None of them.
    Nothing,
    /// Those of the queue's messages.
    Messages,
    /// The same, if the call has a filter or a property to group by.
    Matches,
    /// Those in the history of the address that is the first parameter.
    History,
    /// Those in transactions, of any queue.
    Transactions,
    /// Single properties, in the findings of an explanation.
    Findings,
}

/// The classes of all kinds of resource.
pub fn classes() -> &'static [Class] {
    &CLASSES
}

/// The notes of every getter and operation of this name, in all classes.
pub fn notes_on(method: &str) -> impl Iterator<Item = &'static Notes> {
    let methods = classes().iter().flat_map(Class::methods);
    methods.filter_map(move |(name, notes)| (name == method).then_some(notes))
}

/// For a method that Artemis lacks: the one whose access rules apply.
pub fn counterpart(method: &str) -> Option<&'static str> {
    notes_on(method).find_map(|notes| notes.counterpart)
}

impl Class {
    /// The class of a kind of resource.
    pub fn of(kind: Kind) -> &'static Self {
        let kind = match kind {
            Kind::Broker => "Broker",
            Kind::Address => "Address",
            Kind::Queue => "Queue",
            Kind::Acceptor => "Acceptor",
            Kind::Divert => "Divert",
            Kind::Bridge => "Bridge",
            Kind::ClusterConnection => "ClusterConnection",
            Kind::BroadcastGroup => "BroadcastGroup",
            Kind::BrokerConnection => "BrokerConnection",
            Kind::ConnectionRouter => "ConnectionRouter",
        };
        let class = classes().iter().find(|class| class.kind == kind);
        class.expect("members.txt has a section for each kind")
    }

    /// The getters and operations, by name.
    fn methods(&self) -> impl Iterator<Item = (&str, &Notes)> {
        let getters = self.attributes.iter().map(|it| (&*it.getter, &it.notes));
        getters.chain(self.operations.iter().map(|it| (it.name, &it.notes)))
    }

    fn add(&mut self, line: &'static str) {
        let mut parts = line.split(" | ");
        let member = parts.next().and_then(|member| member.split_once(' '));
        let (of, member) = member.expect("a type and a name");
        let notes = parts.fold(Notes::default(), Notes::with);
        let Some((name, list)) = member.strip_suffix(')').and_then(|it| it.split_once('(')) else {
            let prefix = if of == "boolean" { "is" } else { "get" };
            self.attributes.push(Attribute {
                name: member,
                getter: format!("{prefix}{member}"),
                of,
                notes,
            });
            return;
        };
        let mut parameters = Vec::new();
        for word in list.split_terminator(", ") {
            match (word, self.operations.last()) {
                ("...", Some(above)) => parameters.extend(&above.parameters),
                _ => parameters.push(word.split_once(':').unwrap_or((word, "String"))),
            }
        }
        self.operations.push(Operation {
            name,
            parameters,
            result: of,
            notes,
        });
    }
}

impl Notes {
    fn with(mut self, note: &'static str) -> Self {
        match note.split_once(' ').unwrap_or((note, "")) {
            ("configured", "") => self.is_configured = true,
            ("internal", "") => self.is_internal = true,
            ("refused", reason) => self.refusal = Some(reason.trim_matches('"')),
            ("like", name) => self.counterpart = Some(name),
            ("shows", "nothing") => self.shown = Some(Shown::Nothing),
            ("shows", "messages") => self.shown = Some(Shown::Messages),
            ("shows", "matches") => self.shown = Some(Shown::Matches),
            ("shows", "history") => self.shown = Some(Shown::History),
            ("shows", "transactions") => self.shown = Some(Shown::Transactions),
            ("shows", "findings") => self.shown = Some(Shown::Findings),
            ("audit", line) => {
                let (id, text) = line.split_once(' ').expect("an id and a text");
                self.audit = Some((id.parse().expect("a number"), text.trim_matches('"')));
            }
            _ => panic!("unknown note: {note}"),
        }
        self
    }
}

/// Reads a table in the format of `members.txt`.
///
/// # Panics
/// The table is malformed. It is a part of the program, so a test finds that.
pub fn parse(table: &'static str) -> Vec<Class> {
    let mut classes = Vec::new();
    for line in table.lines() {
        let header = line.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
        match header.and_then(|header| header.split_once(' ')) {
            _ if line.is_empty() || line.starts_with('#') => {}
            Some((kind, java_name)) => classes.push(Class {
                kind,
                java_name,
                attributes: Vec::new(),
                operations: Vec::new(),
            }),
            None => classes.last_mut().expect("a header comes first").add(line),
        }
    }
    classes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_gives_types_repeated_parameters_and_notes() {
        let classes = parse(
            "# comment\n\n[Queue a.B]\nboolean Paused | configured\n\
             int move(to) | like copy | audit 7 \"is moving \"\n\
             void move(..., all:boolean) | internal\nvoid replay() | refused \"no history\"",
        );
        let [class] = &classes[..] else {
            panic!("{classes:?}")
        };
        assert_eq!((class.kind, class.java_name), ("Queue", "a.B"));
        assert_eq!(class.attributes[0].getter, "isPaused");
        assert!(class.attributes[0].notes.is_configured);
        let [short, long, refused] = &class.operations[..] else {
            panic!("{class:?}")
        };
        assert_eq!((short.result, short.name), ("int", "move"));
        assert_eq!(short.notes.counterpart, Some("copy"));
        assert_eq!(short.notes.audit, Some((7, "is moving ")));
        assert_eq!(long.parameters, [("to", "String"), ("all", "boolean")]);
        assert!(long.notes.is_internal && !short.notes.is_internal);
        assert!(refused.parameters.is_empty());
        assert_eq!(refused.notes.refusal, Some("no history"));
    }

    #[test]
    fn an_operation_that_counts_or_returns_data_declares_once_what_it_shows_of_messages() {
        for operation in classes().iter().flat_map(|it| &it.operations) {
            let name = operation.name;
            let is_plain = ["void", "boolean", "int", "long"].contains(&operation.result);
            let notes = notes_on(name).filter(|it| it.shown.is_some()).count();
            let needs_none = is_plain && !name.starts_with("count");
            assert!(
                notes == 1 || notes == 0 && needs_none,
                "{name} needs one note `shows` in members.txt, and has {notes}"
            );
        }
    }

    #[test]
    fn only_a_queue_shows_its_own_messages() {
        let others = classes().iter().filter(|it| it.kind != "Queue");
        for (name, _) in others.flat_map(Class::methods) {
            let shown = notes_on(name).find_map(|it| it.shown);
            let is_own = matches!(shown, Some(Shown::Messages | Shown::Matches));
            assert!(!is_own, "{name}");
        }
    }

    #[test]
    fn a_method_has_at_most_one_audit_line_and_one_counterpart_and_both_are_valid() {
        for (name, notes) in classes().iter().flat_map(Class::methods) {
            let audited = notes_on(name).filter(|it| it.audit.is_some());
            assert!(audited.count() <= 1, "{name}");
            let own = notes_on(name).filter(|it| it.counterpart.is_some());
            assert!(own.count() <= 1, "{name}");
            if let Some((id, text)) = notes.audit {
                assert!((601_000..602_000).contains(&id), "{name}: {id}");
                assert!(text.starts_with("is "), "{name}: {text}");
            }
            if let Some(theirs) = notes.counterpart {
                assert!(notes_on(theirs).next().is_some(), "{name}: {theirs}");
            }
        }
    }
}
