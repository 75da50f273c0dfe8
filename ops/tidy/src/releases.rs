//! Checks that documents name releases by number. Only the table in `docs/formats.md` gives their commits.

use crate::{Finding, Tree};

const FORMATS: &str = "docs/formats.md";

/// Checks that the table lists the workspace's version, and that no other document or source names its commits.
pub fn releases_go_by_number(tree: &Tree) -> Vec<Finding> {
    let rows = tree.text(FORMATS).unwrap_or_default().lines().filter_map(|line| {
        let mut cells = line.strip_prefix("| ")?.split(" | ");
        Some((cells.next()?, cells.next()?))
    });
    let releases: Vec<_> = rows.filter(|(number, _)| number.split('.').count() == 3).collect();
    let manifest = tree.text("Cargo.toml").unwrap_or_default();
    let mut findings = Vec::new();
    if !releases.iter().any(|(number, _)| manifest.contains(&format!("\nversion = \"{number}\""))) {
        findings.push(Finding::of(FORMATS, "does not list the version in Cargo.toml"));
    }
    let is_commit = |text: &str| text.chars().all(|c| c.is_ascii_hexdigit());
    for (number, commit) in releases.into_iter().filter(|(_, commit)| is_commit(commit)) {
        let texts = tree.texts_ending(".md").chain(tree.texts_ending(".rs"));
        let naming = texts.filter(|(path, text)| *path != FORMATS && text.contains(commit));
        findings.extend(
            naming.map(|(path, _)| Finding::of(path, format!("write {number}, not {commit}"))),
        );
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_elsewhere_and_an_unlisted_version_are_found() {
        let found = |version, text| {
            let tree = Tree::sample([
                (FORMATS, "| 0.1.0 | abc1234 | 2 |\n| 0.2.0 | not yet released | 3 |"),
                ("Cargo.toml", version),
                ("a.md", text),
            ]);
            releases_go_by_number(&tree).iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        assert_eq!(found("\nversion = \"0.2.0\"", "0.1.0, not yet released"), [] as [&str; 0]);
        assert_eq!(
            found("\nversion = \"0.3.0\"", "since abc1234"),
            [
                "docs/formats.md: does not list the version in Cargo.toml",
                "a.md: write 0.1.0, not abc1234"
            ]
        );
    }
}
