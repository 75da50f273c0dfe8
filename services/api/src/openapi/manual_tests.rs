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
        let CodeExplanation { section, meaning, see } = code.explanation();
        let advice = format!("{} {see}", code.remedy().unwrap_or_default());
        let advice = advice.trim();
        assert!(meaning.ends_with('.') && advice.ends_with('.'), "{code:?} needs sentences");
        if sections.insert(section) {
            blocks.push(format!("## {section}"));
        }
        let statuses = alternatives(code.statuses().iter().map(u16::to_string));
        let outcomes =
            alternatives(code.outcomes().iter().map(|outcome| format!("`{}`", outcome.name())));
        blocks.push(format!("### `{}`", code.name()));
        blocks.push(format!("**{statuses}**, {outcomes}. {}", prose(meaning)));
        blocks.push(prose(advice));
    }
    assert_current("docs/reference/errors.md", SOURCE, &blocks.join("\n\n"));
}

#[test]
fn a_remedy_stands_alone() {
    for code in ErrorCode::ALL {
        let Some(remedy) = code.remedy() else { continue };
        for foreign in ["](", ".md", "`detail`", "`regions`", "`index`", "`causes`", "`next`"] {
            assert!(!remedy.contains(foreign), "{code:?}: {remedy}");
        }
    }
    assert_eq!(ErrorCode::NoSuchItem.remedy(), None);
}
