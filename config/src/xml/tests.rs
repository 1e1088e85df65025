// SPDX-License-Identifier: Apache-2.0
//! Positions, search order and limits of the XML reader. The differential test compares its results with Artemis.

use super::*;

fn load(files: &[(&str, &str)], variables: &[(&str, &str)]) -> (Option<Element>, Findings) {
    let mut findings = Findings::default();
    let lookup = |name: &str| {
        variables
            .iter()
            .find(|(key, _)| *key == name)
            .map(|(_, value)| (*value).to_owned())
    };
    let mut read_file = |file: &str| {
        files
            .iter()
            .find(|(name, _)| *name == file)
            .map(|(_, text)| (*text).to_owned())
            .ok_or("no such file".to_owned())
    };
    let mut source = Source {
        read: &mut read_file,
        variables: &lookup,
    };
    let root = read(files[0].0, &mut source, &mut findings);
    (root, findings)
}

#[test]
fn positions_are_those_of_the_text() {
    let text = "<a>\n  <b x='1'\n     y=' ${v:2} '>\n    some\n  </b>\n</a>";
    let (root, findings) = load(&[("f.xml", text)], &[]);
    let root = root.expect("well-formed");
    let b = &root.children[0];
    assert_eq!((b.position.line, b.position.column), (2, 3));
    assert_eq!(
        (
            b.attributes[1].position.line,
            b.attributes[1].position.column
        ),
        (3, 6)
    );
    assert_eq!(b.attributes[1].value, "2");
    assert_eq!(
        (
            b.text.as_str(),
            b.text_position.line,
            b.text_position.column
        ),
        ("some", 4, 5)
    );
    assert!(findings.errors.is_empty() && findings.notes.is_empty());
}

#[test]
fn columns_count_characters_along_one_line() {
    let (root, _) = load(&[("f.xml", "<a><b>ää</b><c/>\n<d/><e/></a>")], &[]);
    let children = root.expect("well-formed").children;
    let columns = children.iter().map(|it| it.position.column);
    assert_eq!(Vec::from_iter(columns), [4, 13, 1, 5]);
}

#[test]
fn variables_have_values_defaults_or_a_warning() {
    let text = "<a>${one}-${ two : d:2 }-${three}-${four:}</a>";
    let (root, findings) = load(&[("f.xml", text)], &[("one", "${five}"), ("five", "1")]);
    assert_eq!(root.expect("well-formed").text, "1-d:2--");
    let notes: Vec<String> = findings.notes.iter().map(ToString::to_string).collect();
    assert_eq!(
        notes,
        ["f.xml:1: ${three} has neither a value nor a default and is taken as empty"]
    );
    let (_, findings) = load(&[("f.xml", "<a>${one}</a>")], &[("one", "x${one}")]);
    assert_eq!(findings.errors.len(), 1);
}

#[test]
fn includes_are_read_beside_the_including_file() {
    let outer =
        "<a xmlns:xi='http://www.w3.org/2001/XInclude'><xi:include href='${part:b.xml}'/><c/></a>";
    let (root, findings) = load(&[("etc/f.xml", outer), ("etc/b.xml", "\n<b>text</b>")], &[]);
    let root = root.expect("well-formed");
    assert_eq!(
        root.children
            .iter()
            .map(|child| child.name.as_str())
            .collect::<Vec<_>>(),
        ["b", "c"]
    );
    assert_eq!(root.children[0].position.to_string(), "etc/b.xml:2:1");
    assert!(findings.errors.is_empty());
}

#[test]
fn cyclic_missing_and_remote_includes_are_errors() {
    let include = |href: &str| {
        format!("<a xmlns:xi='http://www.w3.org/2001/XInclude'>\n<xi:include {href}/></a>")
    };
    let table = [
        (
            "href='f.xml'",
            "f.xml:2:1: f.xml includes itself, or the includes are nested too deeply",
        ),
        ("href='g.xml'", "f.xml:2:1: cannot read g.xml: no such file"),
        (
            "href='http://h/g.xml'",
            "f.xml:2:1: <xi:include> of http://h/g.xml; expected a local file",
        ),
        (
            "",
            "f.xml:2:1: <xi:include> has no href; expected href=\"FILE\"",
        ),
    ];
    for (href, expected) in table {
        let (_, findings) = load(&[("f.xml", &include(href))], &[]);
        assert_eq!(
            findings
                .errors
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>(),
            [expected]
        );
    }
}

#[test]
fn a_tag_left_open_is_reported_with_the_line_that_opened_it() {
    let (root, findings) = load(&[("f.xml", "<a>\n<b>\n<b/>\n</a>")], &[]);
    assert!(root.is_none());
    let error = findings.errors[0].to_string();
    assert_eq!(
        error,
        "f.xml:4:1: </a> does not match the open element <b> from line 2; expected </b>"
    );
}

#[test]
fn too_deep_nesting_is_refused() {
    let deep = format!("{}{}", "<a>".repeat(100_000), "</a>".repeat(100_000));
    let (_, findings) = load(&[("f.xml", &deep)], &[]);
    assert_eq!(findings.errors.len(), 1, "{:?}", findings.errors);
}

fn errors(findings: &Findings) -> Vec<String> {
    findings.errors.iter().map(ToString::to_string).collect()
}

const XI: &str = "xmlns:xi='http://www.w3.org/2001/XInclude'";

#[test]
fn an_external_entity_is_refused_and_not_read() {
    let text = "<!DOCTYPE a [<!ENTITY x SYSTEM 'x.xml'>]>\n<a>&x;</a>";
    let (_, findings) = load(&[("f.xml", text), ("x.xml", "<b/>")], &[]);
    assert_eq!(
        errors(&findings),
        [
            "f.xml:2:4: &x; is an external entity, which Hind does not read; expected <xi:include href=\"FILE\"/>"
        ]
    );
}

#[test]
fn entities_that_expand_too_far_are_refused() {
    let long = format!("<!ENTITY e9 '{}'>", "x".repeat(100_000));
    let level = |n: usize| format!("<!ENTITY e{n} '{}'>", format!("&e{};", n - 1).repeat(10));
    let nested = "<!ENTITY e0 'x'>".to_owned() + &(1..10).map(level).collect::<String>();
    let many = "<!ENTITY e9 'x'>".repeat(1001);
    for (subset, uses) in [(long, 1000), (nested, 1), (many, 1)] {
        let text = format!("<!DOCTYPE a [{subset}]><a>{}</a>", "&e9;".repeat(uses));
        let (root, findings) = load(&[("f.xml", &text)], &[]);
        assert!(root.is_none() && findings.errors.len() == 1);
    }
}

#[test]
fn variables_that_multiply_are_refused() {
    let value = "${one}".repeat(10) + &"x".repeat(100_000);
    let (_, findings) = load(&[("f.xml", "<a>${one}</a>")], &[("one", &value)]);
    assert!(errors(&findings)[0].contains("more than 16 MiB"));
}

#[test]
fn includes_that_multiply_are_refused() {
    let list = |next: &str| {
        format!(
            "<a {XI}>{}</a>",
            format!("<xi:include href='{next}'/>").repeat(101)
        )
    };
    let (_, findings) = load(&[("f", &list("g")), ("g", &list("h")), ("h", "<b/>")], &[]);
    assert!(errors(&findings)[0].contains("at most 10000 includes"));
}

#[test]
fn a_relative_include_is_sought_in_the_working_directory_then_beside_the_file_then_in_the_instance()
{
    let main = format!("<a {XI}><xi:include href='p.xml'/></a>");
    let parts = [
        ("/cwd/p.xml", "<cwd/>"),
        ("/i/etc/p.xml", "<etc/>"),
        ("/i/p.xml", "<instance/>"),
    ];
    let variables = [("user.dir", "/cwd"), ("artemis.instance", "/i")];
    for (first, name) in ["cwd", "etc", "instance"].into_iter().enumerate() {
        let files = [&[("/i/etc/f.xml", main.as_str())], &parts[first..]].concat();
        let (root, findings) = load(&files, &variables);
        assert_eq!(root.expect("well-formed").children[0].name, name);
        let is_ambiguous = findings
            .notes
            .iter()
            .any(|note| note.text.contains("which differs"));
        assert_eq!(is_ambiguous, name != "instance");
    }
}

#[test]
fn a_fallback_does_not_stand_in_for_a_remote_file() {
    for href in [
        "https://h/g.xml",
        "file://h/g.xml",
        "jar:file:/a.jar!/g.xml",
    ] {
        let text = format!("<a {XI}><xi:include href='{href}'><xi:fallback/></xi:include></a>");
        let (_, findings) = load(&[("f.xml", &text)], &[]);
        assert!(
            errors(&findings)[0].ends_with("expected a local file"),
            "{href}"
        );
    }
}

#[test]
fn lines_keep_their_numbers_with_any_line_end_and_with_markup_in_variables() {
    for end in ["\n", "\r\n", "\r"] {
        let text = ["<a>", "${markup}<!-- ${unset} -->", "${unset}<c/></a>"].join(end);
        let (root, findings) = load(&[("f.xml", &text)], &[("markup", "<b>\n\n</b>")]);
        let children = root.expect("well-formed").children;
        let lines: Vec<u32> = children.iter().map(|it| it.position.line).collect();
        assert_eq!(lines, [2, 3]);
        let notes: Vec<String> = findings.notes.iter().map(ToString::to_string).collect();
        assert_eq!(
            notes,
            ["f.xml:3: ${unset} has neither a value nor a default and is taken as empty"]
        );
    }
}

#[test]
fn a_variable_that_is_not_well_formed_is_plain_text() {
    let (root, _) = load(&[("f.xml", "<a>${password}</a>")], &[("password", "a<b&c")]);
    assert_eq!(root.expect("well-formed").text, "a<b&c");
}
