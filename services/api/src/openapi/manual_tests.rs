//! The manual's page of error codes is generated from the table of codes.

use std::collections::BTreeSet;

use tombolo_generated::{assert_current, prose};
use tombolo_replication::request::{CodeExplanation, ErrorCode};

const SOURCE: &str = "shared/replication/src/request/code/table.rs";

fn alternatives(words: impl Iterator<Item = String>) -> String {
    let sorted: BTreeSet<_> = words.collect();
    Vec::from_iter(sorted).join(" or ")
}

#[test]
fn the_errors_page_is_generated() {
    let mut blocks = Vec::new();
    let mut sections = BTreeSet::new();
    for code in ErrorCode::ALL {
        let CodeExplanation { section, meaning, remedy } = code.explanation();
        assert!(meaning.ends_with('.') && remedy.ends_with('.'), "{code:?} needs sentences");
        if sections.insert(section) {
            blocks.push(format!("## {section}"));
        }
        let statuses = alternatives(code.statuses().iter().map(u16::to_string));
        let outcomes =
            alternatives(code.outcomes().iter().map(|outcome| format!("`{}`", outcome.name())));
        blocks.push(format!("### `{}`", code.name()));
        blocks.push(format!("**{statuses}**, {outcomes}. {}", prose(meaning)));
        blocks.push(prose(remedy));
    }
    assert_current("docs/reference/errors.md", SOURCE, &blocks.join("\n\n"));
}
