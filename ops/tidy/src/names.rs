//! Checks for vague names and for unknown entries at the root.

use crate::code::{code, words};
use crate::tree::PathKind;
use crate::{Finding, Tree};

/// Names that could mean anything. `mod` bans `mod.rs`: a module is `foo.rs`.
const VAGUE_NAMES: [&str; 9] =
    ["common", "helper", "helpers", "misc", "mod", "types", "util", "utils", "utilities"];

/// In these crates `types` is the field's word: the module holds the data types.
const WITH_DATA_TYPES: [&str; 2] = ["shared/datatypes/", "shared/protocol/"];

/// The entries allowed at the root, besides those that start with a dot.
const TOP_LEVEL: [(&str, PathKind); 17] = [
    ("ARCHITECTURE.md", PathKind::File),
    ("CHANGELOG.md", PathKind::File),
    ("CONTRIBUTING.md", PathKind::File),
    ("Cargo.lock", PathKind::File),
    ("Cargo.toml", PathKind::File),
    ("LICENSE-APACHE", PathKind::File),
    ("LICENSE-MIT", PathKind::File),
    ("README.md", PathKind::File),
    ("SECURITY.md", PathKind::File),
    ("benchmarks", PathKind::Folder),
    ("docs", PathKind::Folder),
    ("clippy.toml", PathKind::File),
    ("ops", PathKind::Folder),
    ("regions", PathKind::Folder),
    ("rustfmt.toml", PathKind::File),
    ("services", PathKind::Folder),
    ("shared", PathKind::Folder),
];

/// Checks that no crate, folder, file or module has a vague name.
pub fn names_are_specific(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in tree.texts_ending(".rs") {
        let has_data_types = WITH_DATA_TYPES.iter().any(|folder| path.starts_with(folder));
        let is_vague =
            |name: &str| VAGUE_NAMES.contains(&name) && !(has_data_types && name == "types");
        let stem = path.strip_suffix(".rs").unwrap_or(path);
        findings.extend(
            stem.split('/')
                .filter(|part| is_vague(part))
                .map(|part| Finding::of(path, format!("`{part}` does not say what is inside"))),
        );
        let code = code(text);
        let pairs = words(&code).zip(words(&code).skip(1));
        for ((_, keyword), (line, name)) in pairs {
            if keyword == "mod" && is_vague(name) {
                let what = format!("module `{name}` does not say what is inside");
                findings.push(Finding::at(path, line, what));
            }
        }
    }
    for (path, _) in tree.texts_ending("/Cargo.toml") {
        if path.split('/').any(|part| VAGUE_NAMES.contains(&part)) {
            findings.push(Finding::of(path, "the crate's name does not say what is inside"));
        }
    }
    findings
}

/// Checks that the root holds only known entries.
pub fn top_level_is_known(tree: &Tree) -> Vec<Finding> {
    tree.names_in("")
        .into_iter()
        .filter(|known| !TOP_LEVEL.contains(known) && !known.0.starts_with('.'))
        .map(|(name, _)| Finding::of(name, "has no place at the root of the repository"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_names_of_files_folders_and_crates_are_found() {
        for path in ["a/src/utils.rs", "a/src/x/mod.rs", "a/tests/common/x.rs", "misc/Cargo.toml"] {
            let found = names_are_specific(&Tree::sample([(path, "")]));
            assert_eq!(found.len(), 1, "{path}");
        }
        let fine = [("a/src/datatypes.rs", "use x::types;"), ("a/src/model.rs", "// mod util")];
        assert_eq!(names_are_specific(&Tree::sample(fine)), []);
    }

    #[test]
    fn empty_names_of_inline_modules_are_found() {
        let found = names_are_specific(&Tree::sample([("a.rs", "\npub mod helpers {}")]));
        assert_eq!(found.iter().map(|f| f.line).collect::<Vec<_>>(), [Some(2)]);
    }

    #[test]
    fn unknown_root_entries_are_found() {
        let tree = Tree::sample([
            ("src/lib.rs", ""),
            ("notes.md", ""),
            ("ops", "a file, not a folder"),
            ("README.md", ""),
            (".ci/run", ""),
        ]);
        let found: Vec<_> = top_level_is_known(&tree).into_iter().map(|f| f.path).collect();
        assert_eq!(found, ["notes.md", "ops", "src"]);
    }
}
