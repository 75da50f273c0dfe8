//! Checks that only a data type's own files name it.
//!
//! Code that names one data type treats all others alike: in a wildcard arm, an `if let`, a `matches!` or a
//! comparison. The compiler would not show it to the author of a new type. Such code belongs in `Crdt`.

use crate::code::{code, is_word, line_of, without_tests};
use crate::{Finding, Tree};

const ENUMS: [&str; 3] = ["DataType::", "TypeState::", "DeltaBody::"];

/// The paths that may name a data type.
const ALLOWED: [&str; 12] = [
    "shared/datatypes/src/types/",
    // It lists each type's resolvers in an exhaustive `match`.
    "shared/resolvers/src/kind.rs",
    // It describes each type's deltas in an exhaustive `match`.
    "services/unshipped/src/delta.rs",
    // These build samples and placeholders.
    "shared/protocol/src/calls.rs",
    "shared/replication/src/fixtures.rs",
    "regions/storage/src/test_store",
    "services/api/src/openapi/",
    // It plants bugs in registers for the simulation.
    "regions/actors/src/planted.rs",
    // Its oracle is a second model of each type, and denies wildcard arms.
    "regions/simulation/",
    // Each of these protocols serves one data type, and refuses all others.
    "services/couch/",
    "services/redis/",
    "services/yjs/",
];

/// Checks that the product names no variant of the enums over data types, apart from the allowed paths.
pub fn data_types_stay_in_their_files(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in tree.texts_ending(".rs").filter(|(path, _)| is_checked(path)) {
        let code = without_tests(&code(text));
        for (at, name) in ENUMS.iter().flat_map(|name| code.match_indices(name)) {
            let member = code[at + name.len()..].split(|c| !is_word(c)).next().unwrap_or_default();
            if member.starts_with(char::is_uppercase) && member.contains(char::is_lowercase) {
                let what = format!("`{name}{member}`: add a method to `Crdt` instead");
                findings.push(Finding::at(path, line_of(&code, at), what));
            }
        }
    }
    findings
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
        data_types_stay_in_their_files(&Tree::sample([(path, text)])).len()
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
    fn code_for_all_types_passes() {
        let text = "DataType::ALL.map(DataType::name); dispatch!(it, DataType::<T> => T::NAME)";
        assert_eq!(found("regions/x/src/a.rs", text), 0);
    }
}
