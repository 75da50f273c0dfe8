//! Checks that links between documents resolve.
//!
//! It reads `[text](target)`, `![text](target)` and `[label]: target` outside code. It skips URLs with a
//! scheme. In `file#heading`, the file must have that heading.

use crate::{Finding, Tree};

/// Every relative link of every Markdown file leads to a file, folder or heading of the repository.
pub fn links_lead_somewhere(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in tree.texts_ending(".md") {
        for (line, target) in targets(text) {
            if !has_scheme(&target) && !exists(tree, path, &target) {
                findings.push(Finding::at(path, line, format!("`{target}` leads nowhere")));
            }
        }
    }
    findings
}

fn exists(tree: &Tree, from: &str, target: &str) -> bool {
    let (file, heading) = target.split_once('#').unwrap_or((target, ""));
    let file = if file.is_empty() { Some(from.to_owned()) } else { resolve(from, file) };
    let Some(file) = file.filter(|file| tree.has(file)) else { return false };
    heading.is_empty() || file.strip_suffix(".md").is_none() || has_heading(tree, &file, heading)
}

/// Returns true if `heading` is the anchor of a heading in the document `file`.
pub(crate) fn has_heading(tree: &Tree, file: &str, heading: &str) -> bool {
    prose_lines(tree.text(file).unwrap_or_default())
        .filter(|(_, line)| line.starts_with('#'))
        .any(|(_, line)| anchor(line) == heading)
}

/// Returns the name that repository hosts and mdBook give a heading: "Expiry (TTL)" has `expiry-ttl`.
fn anchor(heading: &str) -> String {
    let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    words.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
}

/// The lines outside code blocks, with their numbers.
fn prose_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut is_fenced = false;
    (1..).zip(text.lines().map(str::trim_start)).filter(move |(_, line)| {
        let is_fence = line.starts_with("```") || line.starts_with("~~~");
        is_fenced ^= is_fence;
        !is_fenced && !is_fence
    })
}

/// The targets of all links, with their lines.
fn targets(text: &str) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (number, line) in prose_lines(text) {
        let prose = without_code_spans(line);
        let definition = line
            .strip_prefix('[')
            .and_then(|rest| rest.split_once("]:"))
            .filter(|(label, _)| !label.contains(['[', ']']))
            .map(|(_, target)| target);
        let inline =
            prose.match_indices("](").filter_map(|(at, _)| prose[at + 2..].split(')').next());
        found.extend(inline.chain(definition).filter_map(|target| {
            let target = target.split_whitespace().next()?;
            let target = target.trim_start_matches('<').trim_end_matches('>');
            Some((number, target.to_owned()))
        }));
    }
    found
}

/// Removes the contents of code spans from `line`.
fn without_code_spans(line: &str) -> String {
    line.split('`').step_by(2).collect::<Vec<_>>().join("`")
}

fn has_scheme(target: &str) -> bool {
    target.split_once(':').is_some_and(|(scheme, _)| {
        scheme.len() > 1 && scheme.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
    })
}

/// Resolves `target` relative to the document `from`. Returns `None` if it leaves the repository.
fn resolve(from: &str, target: &str) -> Option<String> {
    // A leading slash resolves differently on each host that renders the document.
    if target.starts_with('/') {
        return None;
    }
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in target.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop()?;
            }
            part => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(text: &str) -> Vec<String> {
        let tree = Tree::sample([
            ("ops/README.md", text),
            ("ops/check", ""),
            ("ops/a.md", "## The `w` of a write (REST)\n```\n# comment\n```"),
            ("LICENSE-MIT", ""),
            ("shared/causality/src/lib.rs", ""),
        ]);
        links_lead_somewhere(&tree).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn links_that_lead_nowhere_are_found() {
        for target in [
            "gone.md",
            "../gone",
            "/ops/check",
            "../../outside",
            "gone.md#a",
            "#gone",
            "a.md#comment",
        ] {
            let expected = format!("ops/README.md:2: `{target}` leads nowhere");
            assert_eq!(found(&format!("\n[a]({target})")), [expected.as_str()]);
            assert_eq!(found(&format!("\n[a]: {target} \"title\"")), [expected.as_str()]);
        }
        assert_eq!(found("[a](check) and ![b](gone.png \"title\")").len(), 1);
    }

    #[test]
    fn valid_links_pass() {
        let text = "[a](check) [b](../LICENSE-MIT#x) [c](../shared/causality/) [d](#here)\n\
                    [e](https://example.org/x) [f](mailto:a@example.org)\n[g]: check\n\
                    # Here\n[h](a.md#the-w-of-a-write-rest)";
        assert_eq!(found(text), [] as [&str; 0]);
    }

    #[test]
    fn code_has_no_links() {
        assert_eq!(found("`[a](gone)`\n```\n[b](gone)\n```\n"), [] as [&str; 0]);
    }
}
