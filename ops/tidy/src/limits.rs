//! The pages in `docs/limits` list every bound and the tests that reach it.
//!
//! Their rows are `| what | bound | when it is reached | tests |`. A bound is a setting, written as
//! `` `section.name` = `default` ``, or a constant, written as a link: ``[`NAME`](file)``.

use std::collections::BTreeSet;

use crate::code::{code, without_tests, words};
use crate::links::resolve;
use crate::{Finding, Tree};

const PAGES: &str = "docs/limits/";
const SETTINGS: &str = "regions/topology/tombolo.example.toml";

/// The product's folders. Limits of tools, tests and the simulation are not listed.
const PRODUCT: [&str; 5] =
    ["shared/", "regions/topology/", "regions/storage/", "regions/actors/", "services/"];

/// The prefix of the reason why no test reaches a bound.
const UNREACHED: &str = "none: ";

/// Checks that every limit is documented, and that every documented bound and test exists.
pub fn limits_are_documented(tree: &Tree) -> Vec<Finding> {
    let pages: Vec<_> =
        tree.texts_ending(".md").filter(|(path, _)| path.starts_with(PAGES)).collect();
    if pages.is_empty() {
        return vec![Finding::of(PAGES, "is missing")];
    }
    let is_listed = |bound: &str| pages.iter().any(|(_, text)| text.contains(bound));
    let Some(settings) = tree.text(SETTINGS) else {
        return vec![Finding::of(SETTINGS, "is missing")];
    };
    let settings = values(settings);
    let mut findings = Vec::new();
    for (key, value) in settings.iter().filter(|(key, _)| key.ends_with("_max")) {
        if !is_listed(&bound(key, value)) {
            findings.push(Finding::of(PAGES, format!("does not list {}", bound(key, value))));
        }
    }
    let constants = constants(tree);
    for (file, line, name) in &constants {
        if !is_listed(&format!("[`{name}`](../../{file})")) {
            findings.push(Finding::at(*file, *line, format!("{PAGES} does not list `{name}`")));
        }
    }
    let tests = functions(tree);
    let lines = pages.iter().flat_map(|&(page, text)| {
        (1..).zip(text.lines()).map(move |(line, row)| (page, line, row))
    });
    for (page, line, row) in lines.filter(|(_, _, row)| row.starts_with("| ")) {
        let cells: Vec<_> = row.trim_matches('|').split('|').map(str::trim).collect();
        let [what, bounds, _, reached_by] = cells[..] else {
            findings.push(Finding::at(page, line, "a row has four cells"));
            continue;
        };
        if what == "what" || what.starts_with("--") {
            continue;
        }
        let stale = stale(page, bounds, &settings, tree).into_iter();
        findings.extend(stale.map(|what| Finding::at(page, line, what)));
        if reached_by.starts_with(UNREACHED) {
            continue;
        }
        let mut named = spans(reached_by).peekable();
        if named.peek().is_none() {
            findings.push(Finding::at(page, line, "names no test, nor why there is none"));
        }
        for test in named.filter(|test| !tests.contains(test)) {
            findings.push(Finding::at(page, line, format!("there is no test `{test}`")));
        }
    }
    findings
}

fn bound(key: &str, value: &str) -> String {
    format!("`{key}` = `{value}`")
}

/// Lists a file's settings as `section.name` with their literal values.
fn values(toml: &str) -> Vec<(String, &str)> {
    let mut section = "";
    let mut values = Vec::new();
    for line in toml.lines() {
        if let Some(name) = line.strip_prefix('[') {
            section = name.trim_end_matches(']');
        } else if let Some((key, value)) = line.split_once(" = ")
            && !line.starts_with('#')
        {
            values.push((format!("{section}.{key}"), value));
        }
    }
    values
}

/// Lists the product's constants that end in `_MAX`.
fn constants(tree: &Tree) -> Vec<(&str, usize, String)> {
    let mut found = Vec::new();
    let is_product =
        |path: &str| PRODUCT.iter().any(|part| path.starts_with(part)) && path.contains("/src/");
    let is_test = |path: &str| path.ends_with("/tests.rs");
    let sources = tree.texts_ending(".rs").filter(|(path, _)| is_product(path) && !is_test(path));
    for (path, text) in sources {
        let code = without_tests(&code(text));
        let pairs = words(&code).zip(words(&code).skip(1));
        let limits =
            pairs.filter(|((_, word), (_, name))| *word == "const" && name.ends_with("_MAX"));
        found.extend(limits.map(|(_, (line, name))| (path, line, name.to_owned())));
    }
    found
}

/// The names of all functions.
fn functions(tree: &Tree) -> BTreeSet<&str> {
    let texts = tree.texts_ending(".rs").map(|(_, text)| text);
    let named = texts.flat_map(|text| words(text).zip(words(text).skip(1)));
    named.filter(|((_, word), _)| *word == "fn").map(|(_, (_, name))| name).collect()
}

/// Lists the code spans in `cell`.
fn spans(cell: &str) -> impl Iterator<Item = &str> {
    cell.split('`').skip(1).step_by(2)
}

/// Reports the bounds in `cell` that do not match the code.
fn stale(page: &str, cell: &str, settings: &[(String, &str)], tree: &Tree) -> Vec<String> {
    let mut findings = Vec::new();
    let mut found = 0;
    for bound in cell.split(", ") {
        let spans: Vec<_> = spans(bound).collect();
        let link = bound.split_once("](").and_then(|(_, rest)| rest.split_once(')'));
        let is_true = match (&spans[..], link) {
            ([name], Some((file, _))) => resolve(page, file)
                .and_then(|file| tree.text(&file))
                .is_some_and(|text| text.contains(&format!("const {name}:"))),
            ([key, value], None) => {
                settings.iter().any(|(known, default)| known == key && default == value)
            }
            _ => continue,
        };
        found += 1;
        if !is_true {
            findings.push(format!("{bound} is not so"));
        }
    }
    if found == 0 {
        findings.push("names no bound".to_owned());
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    const CODE: &str = "pub const KEYS_MAX: usize = 1;\n#[cfg(test)]\nconst NO_MAX: u8 = 1;";
    const TRUE: &str = "| keys | [`KEYS_MAX`](../../shared/x/src/k.rs) | refused | `keys_are_few` |\n\
                        | items | `a.items_max` = `2` (two), `a.time_ms` = `5` | 503 | none: `why` |\n";

    fn found(table: &str) -> Vec<String> {
        let tree = Tree::sample([
            ("docs/limits/a.md", "# Another page"),
            ("docs/limits/b.md", table),
            (SETTINGS, "# b_max = 1\n[a]\nitems_max = 2\ntime_ms = 5\n"),
            ("shared/x/src/k.rs", CODE),
            ("regions/wan/src/k.rs", CODE),
            ("shared/x/tests/k.rs", "#[test]\nfn keys_are_few() {}"),
        ]);
        limits_are_documented(&tree).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn an_accurate_table_passes() {
        let head = "| what | bound | when it is reached | tests |\n|---|---|---|---|\n";
        assert_eq!(found(&format!("Text.\n\n{head}{TRUE}")), [] as [&str; 0]);
    }

    #[test]
    fn undocumented_limits_are_found() {
        assert_eq!(
            found(""),
            [
                "docs/limits/: does not list `a.items_max` = `2`",
                "shared/x/src/k.rs:1: docs/limits/ does not list `KEYS_MAX`"
            ]
        );
    }

    #[test]
    fn stale_rows_are_found() {
        for (was, is, expected) in [
            ("`keys_are_few`", "`gone`", "docs/limits/b.md:1: there is no test `gone`"),
            ("`keys_are_few`", "", "docs/limits/b.md:1: names no test, nor why there is none"),
            (
                "`a.time_ms` = `5`",
                "`a.time_ms` = `6`",
                "docs/limits/b.md:2: `a.time_ms` = `6` is not so",
            ),
            ("`a.time_ms` = `5`", "`a.gone` = `5`", "docs/limits/b.md:2: `a.gone` = `5` is not so"),
            ("| 503 ", "", "docs/limits/b.md:2: a row has four cells"),
        ] {
            assert_eq!(found(&TRUE.replace(was, is)), [expected]);
        }
        let gone = "| keys | [`GONE`](../../shared/x/src/k.rs) | refused | `keys_are_few` |";
        let gone = found(&format!("{TRUE}{gone}\n| more | nothing | never | `keys_are_few` |"));
        assert_eq!(
            gone,
            [
                "docs/limits/b.md:3: [`GONE`](../../shared/x/src/k.rs) is not so",
                "docs/limits/b.md:4: names no bound"
            ]
        );
    }

    #[test]
    fn a_missing_table_is_found() {
        assert_eq!(limits_are_documented(&Tree::default()), [Finding::of(PAGES, "is missing")]);
    }
}
