//! Checks that the manual stays a short book: each page is in its contents, and its words are bounded as a whole.

use crate::links::has_heading;
use crate::{Finding, Tree};

const CONTENTS: &str = "docs/SUMMARY.md";

/// The notes for contributors are no part of the book.
const DESIGN: &str = "docs/design/";
/// The first line of a page that only leads to its new place.
const MOVED: &str = "# This page has moved";
/// The line below which a page is generated.
const GENERATED: &str = "<!-- Generated from ";

/// The hand-written words of `docs/` outside [`DESIGN`], with their code. A cap on each page would only move words
/// to other pages. Do not raise this bound: new text makes room for itself.
const BOOK_WORDS_MAX: usize = 84_000;
/// The words of [`DESIGN`]. They have their own bound, so that a cut there gives the book no room.
const DESIGN_WORDS_MAX: usize = 11_000;
const TOO_LONG: &str = "make room; \"The manual\" in CONTRIBUTING.md says where a fact belongs";

/// The pages that a release names in its messages, and the pages of its alerts that no rule names any more.
const RELEASED: [&str; 40] = [
    "agreement.md",
    "alerts/connections-near-limit.md",
    "alerts/journal-near-limit.md",
    "alerts/memory-near-limit.md",
    "concepts/strategies.md",
    "connections.md",
    "disks.md",
    "nodes.md",
    "operating/add-a-region.md",
    "operating/back-up-spaces.md",
    "operating/change-a-space.md",
    "operating/forked-history.md",
    "operating/full-disk.md",
    "operating/kubernetes.md",
    "operating/pg-restore.md",
    "operating/postgres.md",
    "operating/rotate-certificates.md",
    "operating/scheduled-backups.md",
    "operating/sizing.md",
    "operating/turn-on-tls.md",
    "operating/upgrade.md",
    "operating/wrong-clock.md",
    "postgres.md",
    "reference/agreement.md",
    "reference/anomalies.md",
    "reference/change-feed.md",
    "reference/connections.md",
    "reference/disks.md",
    "reference/failover.md",
    "reference/losses.md",
    "reference/nodes.md",
    "reference/packages.md",
    "reference/settings.md",
    "reference/space-settings.md",
    "reference/tables.md",
    "reference/test-cluster.md",
    "reference/tls.md",
    "settings.md",
    "sizing.md",
    "tls.md",
];

/// Checks that the contents list every page of the book, and no page that only leads to another.
pub fn the_manual_is_a_book(tree: &Tree) -> Vec<Finding> {
    let contents = tree.text(CONTENTS).unwrap_or_default();
    let mut findings = Vec::new();
    for (path, text) in tree.texts_ending(".md") {
        let Some(page) = path.strip_prefix("docs/") else { continue };
        if path == CONTENTS || path.starts_with(DESIGN) {
            continue;
        }
        let is_listed = contents.contains(&format!("]({page})"));
        let has_moved = text.starts_with(MOVED);
        if has_moved && is_listed {
            findings.push(Finding::of(path, format!("has moved; remove it from {CONTENTS}")));
        } else if !has_moved && !is_listed {
            findings.push(Finding::of(path, format!("add the page to {CONTENTS}")));
        }
    }
    findings
}

/// Checks that the hand-written words of `docs/` stay within their bounds.
pub fn the_manual_stays_short(tree: &Tree) -> Vec<Finding> {
    let mut book_words = 0;
    let mut design_words = 0;
    for (path, text) in tree.texts_ending(".md") {
        if path.starts_with(DESIGN) {
            design_words += hand_written_words(text);
        } else if path.starts_with("docs/") {
            book_words += hand_written_words(text);
        }
    }
    let book = too_many_words("docs/", book_words, BOOK_WORDS_MAX);
    let design = too_many_words(DESIGN, design_words, DESIGN_WORDS_MAX);
    book.into_iter().chain(design).collect()
}

fn hand_written_words(page: &str) -> usize {
    let head = page.split_once(GENERATED).map_or(page, |(head, _)| head);
    head.split_whitespace().count()
}

fn too_many_words(folder: &str, words: usize, words_max: usize) -> Option<Finding> {
    let what = format!("has {words} hand-written words, and may have {words_max}; {TOO_LONG}");
    (words > words_max).then(|| Finding::of(folder, what))
}

/// Checks that each page and heading exists that a message, an alert or a comment names, or that a release has named.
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
            for (page, heading) in named_pages(line) {
                if !tree.has(page) {
                    findings.push(Finding::at(path, number, format!("there is no page {page}")));
                } else if !heading.is_empty() && !has_heading(tree, page, heading) {
                    findings.push(Finding::at(path, number, format!("{page} lacks #{heading}")));
                }
            }
        }
    }
    findings
}

/// Returns each page that `line` names, with its heading. The heading may be empty.
fn named_pages(line: &str) -> impl Iterator<Item = (&str, &str)> {
    let words = line.split(|c: char| !c.is_ascii_alphanumeric() && !"/.-_#".contains(c));
    let targets = words.map(|word| word.trim_end_matches('.'));
    let places = targets.map(|target| target.split_once('#').unwrap_or((target, "")));
    places.filter(|(page, _)| page.starts_with("docs/") && page.strip_suffix(".md").is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unlisted_page_and_a_listed_one_that_has_moved_are_found() {
        let tree = Tree::sample([
            (CONTENTS, "- [A](build/a.md)\n- [B](build/b.md)"),
            ("docs/build/a.md", ""),
            ("docs/build/b.md", MOVED),
            ("docs/build/c.md", ""),
            ("docs/design/d.md", ""),
            ("docs/e.md", MOVED),
        ]);
        let found: Vec<_> = the_manual_is_a_book(&tree).iter().map(ToString::to_string).collect();
        assert_eq!(
            found,
            [
                "docs/build/b.md: has moved; remove it from docs/SUMMARY.md",
                "docs/build/c.md: add the page to docs/SUMMARY.md"
            ]
        );
    }

    #[test]
    fn the_words_of_all_pages_count_together_and_generated_ones_do_not() {
        let book = "word ".repeat(BOOK_WORDS_MAX - 1);
        let design = "word ".repeat(DESIGN_WORDS_MAX);
        let found = |head: &str, note: &str| {
            let tree = Tree::sample([
                ("docs/build/a.md", book.as_str()),
                ("docs/reference/b.md", &format!("{head}\n{GENERATED}a.rs -->\nmany more words")),
                ("docs/design/c.md", &design),
                ("docs/design/d.md", note),
                ("README.md", "other words"),
            ]);
            the_manual_stays_short(&tree)
        };
        let over = |folder, max: usize| {
            let words = max + 1;
            let what = format!("has {words} hand-written words, and may have {max}; {TOO_LONG}");
            Finding::of(folder, what)
        };
        assert_eq!(found("one", ""), []);
        assert_eq!(found("one two", ""), [over("docs/", BOOK_WORDS_MAX)]);
        assert_eq!(found("one", "one"), [over(DESIGN, DESIGN_WORDS_MAX)]);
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

    #[test]
    fn a_missing_heading_is_found_in_a_message() {
        let tree = Tree::sample([
            ("docs/a.md", "## Add a node"),
            ("a.rs", "\"See docs/a.md#add-a-node.\"\n\"See docs/a.md#gone.\""),
        ]);
        let found = named_pages_exist(&tree);
        assert_eq!(found[RELEASED.len()..], [Finding::at("a.rs", 2, "docs/a.md lacks #gone")]);
    }
}
