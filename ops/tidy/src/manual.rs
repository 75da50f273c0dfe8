//! Checks that the manual stays a book: each page is in its contents, and the pages for reading are short.

use crate::{Finding, Tree};

const CONTENTS: &str = "docs/SUMMARY.md";

/// The folders of the pages that people read from top to bottom.
const FOR_READING: [&str; 5] = ["start/", "concepts/", "build/", "use-with/", "operating/"];
/// The words of such a page, with its code.
const WORDS_MAX: usize = 1_500;
const TOO_LONG: &str = "a rule that no reader needs belongs in a test or a comment";

/// The notes for contributors are no part of the book.
const DESIGN: &str = "design/";
/// The first line of a page that only leads to its new place.
const MOVED: &str = "# This page has moved";

/// The pages that a release names in its messages and alerts, beside those that today's sources name.
const RELEASED: [&str; 11] = [
    "agreement.md",
    "alerts/connections-near-limit.md",
    "alerts/journal-near-limit.md",
    "alerts/memory-near-limit.md",
    "connections.md",
    "disks.md",
    "nodes.md",
    "postgres.md",
    "settings.md",
    "sizing.md",
    "tls.md",
];

/// Checks that the contents list every page, and that no page for reading is too long.
pub fn the_manual_is_a_book(tree: &Tree) -> Vec<Finding> {
    let contents = tree.text(CONTENTS).unwrap_or_default();
    let mut findings = Vec::new();
    for (path, text) in tree.texts_ending(".md") {
        let Some(page) = path.strip_prefix("docs/") else { continue };
        if path == CONTENTS || page.starts_with(DESIGN) || text.starts_with(MOVED) {
            continue;
        }
        if !contents.contains(&format!("]({page})")) {
            findings.push(Finding::of(path, format!("add the page to {CONTENTS}")));
        }
        let words = text.split_whitespace().count();
        if words > WORDS_MAX && FOR_READING.iter().any(|folder| page.starts_with(folder)) {
            let remedy = format!("has {words} words, and may have {WORDS_MAX}; {TOO_LONG}");
            findings.push(Finding::of(path, remedy));
        }
    }
    findings
}

/// Checks that each page exists that a message, an alert or a comment names, or that a release has named.
pub fn named_pages_exist(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for page in RELEASED.map(|page| format!("docs/{page}")) {
        if !tree.has(&page) {
            findings.push(Finding::of(page, "is missing, but a release names it"));
        }
    }
    // The tests of this crate name pages that do not exist.
    for (path, text) in tree.texts().filter(|(path, _)| !path.starts_with("ops/tidy/src/")) {
        for (line, number) in text.lines().zip(1..) {
            for page in named_pages(line).filter(|page| !tree.has(page)) {
                findings.push(Finding::at(path, number, format!("there is no page {page}")));
            }
        }
    }
    findings
}

fn named_pages(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split(|c: char| !c.is_ascii_alphanumeric() && !"/.-_".contains(c));
    let paths = words.map(|word| word.trim_end_matches('.'));
    paths.filter(|path| path.starts_with("docs/") && path.strip_suffix(".md").is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unlisted_page_and_a_long_one_are_found() {
        let long = "word ".repeat(WORDS_MAX + 1);
        let tree = Tree::sample([
            (CONTENTS, "- [A](build/a.md)\n- [B](reference/b.md)"),
            ("docs/build/a.md", &long),
            ("docs/reference/b.md", &long),
            ("docs/reference/c.md", ""),
            ("docs/design/d.md", ""),
            ("docs/e.md", MOVED),
        ]);
        let found: Vec<_> = the_manual_is_a_book(&tree).iter().map(ToString::to_string).collect();
        assert_eq!(
            found,
            [
                &format!("docs/build/a.md: has 1501 words, and may have 1500; {TOO_LONG}"),
                "docs/reference/c.md: add the page to docs/SUMMARY.md"
            ]
        );
    }

    #[test]
    fn a_missing_page_is_found_in_a_message_and_among_those_of_releases() {
        let tree = Tree::sample([
            ("docs/tls.md", ""),
            ("a.rs", "\"See docs/tls.md.\"\n\"See docs/gone.md.\""),
        ]);
        let found = named_pages_exist(&tree);
        assert_eq!(found.len(), RELEASED.len());
        assert_eq!(
            found[0],
            Finding::of("docs/agreement.md", "is missing, but a release names it")
        );
        assert_eq!(found.last(), Some(&Finding::at("a.rs", 2, "there is no page docs/gone.md")));
    }
}
