//! This module finds the pages of the manual and the examples in them.

use std::fs;
use std::path::{Path, PathBuf};

/// A page is one Markdown file, with its continued shell lines joined.
pub(super) struct Page {
    pub(super) name: String,
    text: String,
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

impl Page {
    pub(super) fn read(name: &str) -> Self {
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

    /// Returns each command of the console blocks, with the output shown below it.
    pub(super) fn steps(&self) -> impl Iterator<Item = (&str, &str)> {
        let blocks = self.text.split("```").filter_map(|block| block.strip_prefix("console"));
        let steps = blocks.flat_map(|block| block.split("\n$ ").skip(1));
        steps.map(|step| step.split_once('\n').unwrap_or((step, "")))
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
pub(super) fn option_values<'a>(words: &[&'a str], option: &str) -> Vec<&'a str> {
    words.windows(2).filter(|pair| pair[0] == option).map(|pair| pair[1]).collect()
}

/// Returns the method, port and target of a `curl` command to `localhost`.
pub(super) fn curl_request<'a>(words: &[&'a str]) -> (&'a str, u16, &'a str) {
    let url = words.iter().find_map(|word| word.split_once("localhost:"));
    let (_, url) = url.unwrap_or_else(|| panic!("{words:?} does not call localhost"));
    let (port, target) = url.split_at(url.find('/').unwrap());
    let has_body = words.contains(&"-d") || words.contains(&"--json");
    let method = option_values(words, "-X").pop().unwrap_or(if has_body { "POST" } else { "GET" });
    (method, port.parse().unwrap(), target)
}
