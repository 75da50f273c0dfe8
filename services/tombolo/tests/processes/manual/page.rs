//! This module finds the pages of the manual and the examples in them.

use std::fs;
use std::path::Path;

/// A page is one Markdown file, with its continued shell lines joined.
pub(super) struct ManualPage {
    pub(super) name: String,
    text: String,
}

fn root() -> &'static Path {
    Path::new("../..")
}

impl ManualPage {
    fn read(name: &str) -> Self {
        let text = fs::read_to_string(root().join(name)).unwrap().replace("\\\n", " ");
        Self { name: name.to_owned(), text }
    }

    /// Reads the users' pages outside `docs/`, and every page inside it.
    pub(super) fn all() -> Vec<Self> {
        let outside = ["README.md", "CHANGELOG.md", "SECURITY.md", "ops/README.md"];
        let mut pages = Vec::from(outside.map(Self::read));
        let mut folders = vec!["docs".to_owned()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(root().join(&folder)).unwrap() {
                let path = entry.unwrap().path();
                let name = format!("{folder}/{}", path.file_name().unwrap().display());
                if path.is_dir() {
                    folders.push(name);
                } else if path.extension().is_some_and(|extension| extension == "md") {
                    pages.push(Self::read(&name));
                }
            }
        }
        pages
    }

    /// Returns each code span and each line of a code block.
    pub(super) fn snippets(&self) -> impl Iterator<Item = &str> {
        let prose = self.text.split("```").step_by(2);
        let spans = prose.flat_map(|prose| prose.split('`').skip(1).step_by(2));
        let lines = self.text.split("```").skip(1).step_by(2).flat_map(str::lines);
        spans.chain(lines.map(|line| line.trim_start_matches("$ ")))
    }
}

/// Splits a command into words, up to a comment. Single quotes keep a word together.
pub(super) fn shell_words(command: &str) -> Vec<&str> {
    let parts = command.split('\'').zip([false, true].into_iter().cycle());
    let words =
        parts.flat_map(
            |(part, is_quoted)| {
                if is_quoted { vec![part] } else { part.split_whitespace().collect() }
            },
        );
    words.take_while(|word| *word != "#").collect()
}

/// Returns the value of each use of `option`.
fn option_values<'a>(words: &[&'a str], option: &str) -> Vec<&'a str> {
    words.windows(2).filter(|pair| pair[0] == option).map(|pair| pair[1]).collect()
}

/// Returns the end of a URL, such as `7401/readyz`.
fn port_and_target(word: &str) -> Option<&str> {
    let mut ends = word.match_indices(':').map(|(colon, _)| &word[colon + 1..]);
    ends.find(|end| end.split_once('/').is_some_and(|(port, _)| port.parse::<u16>().is_ok()))
}

/// Returns the method, port and target of a `curl` command to a region.
pub(super) fn curl_request<'a>(words: &[&'a str]) -> (&'a str, u16, &'a str) {
    let url = words.iter().find_map(|word| port_and_target(word));
    let url = url.unwrap_or_else(|| panic!("{words:?} has no URL with a port"));
    let (port, target) = url.trim_end_matches('"').split_at(url.find('/').unwrap());
    let has_body = (words.contains(&"-d") || words.contains(&"--json")) && !words.contains(&"-G");
    let method = option_values(words, "-X").pop().unwrap_or(if has_body { "POST" } else { "GET" });
    (method, port.parse().unwrap(), target)
}
