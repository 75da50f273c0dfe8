//! Checks that only a data type's own files name it.
//!
//! Code that names one data type treats all others alike: in a wildcard arm, an `if let`, a `matches!` or a
//! comparison. The compiler would not show it to the author of a new type. Such code belongs in `Crdt`, or in a
//! file or folder that is named for the type, such as `texts.rs` or `text_compaction.rs`.
//!
//! The actors have no such files. A service for one type belongs in the crate above them.

use crate::code::{code, is_word, line_of, without_tests};
use crate::{Finding, Tree};

/// Each file directly in this folder defines the data type of its name.
const TYPES: &str = "shared/datatypes/src/types/";

/// In these crates an accessor counts as a name too: `state.text()` says as much as `TypeState::Text`.
const WITHOUT_ACCESSORS: [&str; 4] =
    ["shared/replication/", "regions/storage/", ACTORS, "regions/region/"];

/// No file of this crate may name a data type, or be named for one.
const ACTORS: &str = "regions/actors/";

/// The modules and types behind the services of single data types, which the actors must not use.
const SERVICE_NAMES: [&str; 6] = [
    "datatypes::redis",
    "replication::escrow",
    "replication::eviction",
    "text_compaction",
    "BorrowRequest",
    "TextEngine",
];

/// The accessors that do not follow from their type's name.
const OTHER_ACCESSORS: [(&str, &[&str]); 2] = [
    ("bounded_counter", &[".stock()", "ItemState::stock", "Operation::Transfer"]),
    ("revisions", &["Operation::Revise", "RevisionId"]),
];

/// The other names of a type's files.
const OTHER_FILE_NAMES: [(&str, &[&str]); 2] = [
    ("bounded_counter", &["bounded", "escrow"]),
    ("revisions", &["attachments", "local_documents"]),
];

/// The paths that may name any data type.
const ALLOWED: [&str; 14] = [
    TYPES,
    // These hand a write or a read to the type that needs more than the common path.
    "regions/region/src/client/data_types.rs",
    "regions/region/src/rendering.rs",
    // It lists each type's resolvers in an exhaustive `match`.
    "shared/resolvers/src/kind.rs",
    // It describes each type's deltas in an exhaustive `match`.
    "services/server/src/unshipped/delta.rs",
    // These build samples and placeholders.
    "shared/replication/src/fixtures.rs",
    "regions/storage/src/test_store",
    "services/api/src/openapi/",
    // It plants bugs in registers for the simulation.
    "regions/actors/src/planted.rs",
    // Its oracle is a second model of each type, and denies wildcard arms.
    "regions/simulation/",
    // Each of these protocols serves one data type, and refuses all others.
    "regions/redis-executor/",
    "services/couch/",
    "services/redis/",
    "services/yjs/",
];

/// Checks that the product names a data type only in that type's files and in the allowed paths.
pub fn data_types_stay_in_their_files(tree: &Tree) -> Vec<Finding> {
    let data_types: Vec<_> =
        tree.texts_ending(".rs").filter_map(|(path, _)| type_defined_by(path)).collect();
    let mut findings = Vec::new();
    for (path, text) in tree.texts_ending(".rs").filter(|(path, _)| is_checked(path)) {
        let code = without_tests(&code(text));
        let (own, foreign): (Vec<_>, Vec<_>) =
            data_types.iter().partition(|data_type| is_named_for(path, data_type));
        let mut banned: Vec<_> =
            foreign.into_iter().flat_map(|data_type: &str| banned_names(path, data_type)).collect();
        if path.starts_with(ACTORS) {
            banned.extend(SERVICE_NAMES.map(str::to_owned));
            if !own.is_empty() {
                findings
                    .push(Finding::of(path, "is named for a data type: move it to regions/region"));
            }
        }
        for name in banned {
            for (at, _) in code.match_indices(&name) {
                if !code[at + name.len()..].starts_with(is_word) {
                    let what = format!("`{name}`: move this to the type's files, or ask `Crdt`");
                    findings.push(Finding::at(path, line_of(&code, at), what));
                }
            }
        }
    }
    findings
}

fn type_defined_by(path: &str) -> Option<&str> {
    path.strip_prefix(TYPES)?.strip_suffix(".rs").filter(|name| !name.contains('/'))
}

/// Returns the ways to name `data_type` that the file at `path` must not use.
fn banned_names(path: &str, data_type: &str) -> Vec<String> {
    let variant: String =
        data_type.split('_').map(|word| word[..1].to_uppercase() + &word[1..]).collect();
    let mut names = vec![
        format!("DataType::{variant}"),
        format!("TypeState::{variant}"),
        format!("DeltaBody::{variant}"),
    ];
    if WITHOUT_ACCESSORS.iter().any(|folder| path.starts_with(folder)) {
        names.extend([
            format!(".{data_type}()"),
            format!(".{data_type}_mut()"),
            format!(".is_{data_type}()"),
            format!("ItemState::{data_type}"),
            format!("DataType::is_{data_type}"),
            format!("Operation::{variant}"),
        ]);
        names.extend(listed(&OTHER_ACCESSORS, data_type).map(str::to_owned));
    }
    names
}

/// True if a file or folder of `path` begins with a name of `data_type`, in the singular or the plural.
fn is_named_for(path: &str, data_type: &str) -> bool {
    listed(&OTHER_FILE_NAMES, data_type).chain([data_type]).any(|name| {
        let mut endings = path.split(['/', '.']).filter_map(|part| part.strip_prefix(name));
        endings.any(|ending| matches!(ending, "" | "s") || ending.starts_with('_'))
    })
}

fn listed<'a>(
    table: &'a [(&str, &[&'a str])],
    data_type: &'a str,
) -> impl Iterator<Item = &'a str> {
    let rows = table.iter().filter(move |(name, _)| *name == data_type);
    rows.flat_map(|(_, names)| names.iter().copied())
}

fn is_checked(path: &str) -> bool {
    let is_test = path.contains("/tests/") || path.ends_with("/tests.rs");
    ["shared/", "regions/", "services/"].iter().any(|top| path.starts_with(top))
        && !is_test
        && !ALLOWED.iter().any(|allowed| path.starts_with(allowed))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(path: &str, text: &str) -> usize {
        let tree = Tree::sample([
            ("shared/datatypes/src/types/bounded_counter.rs", ""),
            ("shared/datatypes/src/types/counter.rs", ""),
            ("shared/datatypes/src/types/register.rs", ""),
            ("shared/datatypes/src/types/set.rs", ""),
            ("shared/datatypes/src/types/text.rs", ""),
            (path, text),
        ]);
        data_types_stay_in_their_files(&tree).len()
    }

    #[test]
    fn a_named_type_is_found_in_any_form() {
        for text in [
            "match body { DeltaBody::Set(set) => 1, _ => 0 }",
            "if let TypeState::Counter(counter) = state {}",
            "matches!(data_type, DataType::Register)",
            "data_type == DataType::Counter",
        ] {
            assert_eq!(found("regions/x/src/a.rs", text), 1, "{text}");
            assert_eq!(found("shared/datatypes/src/types/a.rs", text), 0, "{text}");
            assert_eq!(found("regions/x/tests/a.rs", text), 0, "{text}");
        }
    }

    #[test]
    fn an_accessor_is_found_outside_the_files_of_its_type() {
        for text in
            ["state.text()", "data_type.is_text()", "map(ItemState::text)", "Operation::Text(_)"]
        {
            assert_eq!(found("regions/storage/src/context.rs", text), 1, "{text}");
            assert_eq!(found("regions/region/src/escrow.rs", text), 1, "{text}");
            assert_eq!(found("regions/region/src/texts/cache.rs", text), 0, "{text}");
            assert_eq!(found("shared/replication/src/text_compaction.rs", text), 0, "{text}");
        }
        assert_eq!(found("regions/region/src/client/write.rs", "state.stock()"), 1);
        assert_eq!(found("regions/region/src/escrow.rs", "state.stock()"), 0);
    }

    #[test]
    fn the_actors_have_no_files_and_no_services_for_a_type() {
        assert_eq!(found("regions/actors/src/status/text_status.rs", ""), 1);
        assert_eq!(found("regions/actors/src/leader.rs", "state.stock()"), 1);
        assert_eq!(
            found("regions/actors/src/leader.rs", "use tombolo_replication::escrow::loan;"),
            1
        );
    }

    #[test]
    fn code_for_all_types_passes() {
        let text = "DataType::ALL.map(DataType::name); dispatch!(it, DataType::<T> => T::NAME)";
        assert_eq!(found("regions/x/src/a.rs", text), 0);
    }
}
