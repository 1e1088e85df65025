// SPDX-License-Identifier: Apache-2.0
//! Generates `docs/reference/operations.md` from the declaration of all members, and tests that the committed page is current.

use expect_test::expect_file;
use hind_model::management::declaration::{Class, Operation, classes, counterpart};

const INTRODUCTION: &str = "\
# Management operations

<!-- Generated from model/src/management/members.txt by: UPDATE_EXPECT=1 cargo test -p hind-web reference_page -->

The attributes and operations of each kind of resource, with Java's types. A parameter without a type is a `String`. They have Artemis's
meaning; [Management](../guides/management.md) shows how to call them, and describes those that only Hind has.
";

fn section(class: &Class) -> String {
    let mut attributes = Vec::from_iter(class.attributes.iter().filter(|it| !it.notes.is_internal));
    attributes.sort_by_key(|it| it.name);
    let attributes = String::from_iter(
        attributes
            .iter()
            .map(|it| format!("| `{}` | `{}` |\n", it.name, it.of)),
    );
    let mut text = format!(
        "\n## {}\n\n| Attribute | Type |\n|---|---|\n{attributes}",
        class.kind
    );
    let mut operations = Vec::from_iter(class.operations.iter().filter(|it| !it.notes.is_internal));
    operations.sort_by_key(|it| it.name);
    if !operations.is_empty() {
        text += "\n| Operation | Result | Remark |\n|---|---|---|\n";
        text.extend(operations.into_iter().map(row));
    }
    text
}

fn row(operation: &Operation) -> String {
    let parameters = Vec::from_iter(operation.parameters.iter().map(|&(name, of)| match of {
        "String" => name.to_owned(),
        _ => format!("{of} {name}"),
    }));
    let remark = match (operation.notes.refusal, counterpart(operation.name)) {
        (Some(reason), _) => format!("Refused: {}", reason.replace('<', "&lt;")),
        (None, Some(like)) => format!("Only in Hind. The access rules of `{like}` apply."),
        (None, None) => String::new(),
    };
    format!(
        "| `{}({})` | `{}` | {remark} |\n",
        operation.name,
        parameters.join(", "),
        operation.result
    )
}

#[test]
fn the_page_of_operations_is_current() {
    let sections = String::from_iter(classes().iter().map(section));
    expect_file!["../../../docs/reference/operations.md"]
        .assert_eq(&(INTRODUCTION.to_owned() + &sections));
}
