//! Keeps the generated pages of the manual equal to the code. Only tests use this crate.
//!
//! A page has a hand-written head, then a marker line, then generated text. A test named
//! `…_page_is_generated` renders that text and calls [`assert_current`]. `ops/manual/generate` runs all tests
//! named `…_is_generated` with `TOMBOLO_GENERATE=1`, and then they rewrite their files.

mod markdown;

use std::path::{Path, PathBuf};
use std::{env, fs};

pub use markdown::{help, prose, table};

const COMMAND: &str = "ops/manual/generate";
const MARKER_START: &str = "<!-- Generated from ";

/// Checks that `page`, a path from the repository's root, ends with a marker that names `source`, an empty
/// line and `text`. With `TOMBOLO_GENERATE=1` it writes them instead, and keeps the page's head.
///
/// # Panics
///
/// If the page differs, or cannot be read or written.
#[track_caller]
pub fn assert_current(page: &str, source: &str, text: &str) {
    assert_file_current(page, &regenerated(&read(page), source, text));
}

/// Does the same as [`assert_current`] for a file that is generated whole, and has no marker.
///
/// # Panics
///
/// If the file differs, or cannot be read or written.
#[track_caller]
#[expect(clippy::panic, reason = "it is an assertion for tests")]
pub fn assert_file_current(file: &str, wanted: &str) {
    let found = read(file);
    if found == wanted {
        return;
    }
    let may_write = env::var_os("TOMBOLO_GENERATE").is_some_and(|value| value == "1");
    assert!(may_write, "{file}:{}\nRun {COMMAND}.", first_difference(&found, wanted));
    fs::write(path(file), wanted).unwrap_or_else(|error| panic!("{file}: {error}"));
}

fn path(file: &str) -> PathBuf {
    // Cargo runs a test in the folder of its crate, which lies two below the root.
    Path::new("../..").join(file)
}

#[expect(clippy::panic, reason = "it is part of an assertion for tests")]
fn read(file: &str) -> String {
    fs::read_to_string(path(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// Replaces the marker and all below it. A page without a marker is all head.
fn regenerated(page: &str, source: &str, text: &str) -> String {
    let head = page.split_once(MARKER_START).map_or(page, |(head, _)| head).trim_end();
    let marker =
        format!("{MARKER_START}{source}. Run {COMMAND} to update the rest of this page. -->");
    format!("{head}\n\n{marker}\n\n{}\n", text.trim())
}

/// Names the first line that differs, and shows both versions of it.
fn first_difference(found: &str, wanted: &str) -> String {
    let pairs = found.split('\n').zip(wanted.split('\n'));
    let equal = pairs.take_while(|(found, wanted)| found == wanted).count();
    let line = |text: &str| text.split('\n').nth(equal).unwrap_or("(the end)").to_owned();
    format!("{} is out of date\n  file: {}\n  code: {}", equal + 1, line(found), line(wanted))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "# Title\n\n\
        <!-- Generated from a.rs. Run ops/manual/generate to update the rest of this page. -->\n\n\
        one\n";

    #[test]
    fn the_head_stays_and_the_rest_is_replaced() {
        assert_eq!(regenerated("# Title\n", "a.rs", "one"), PAGE);
        assert_eq!(regenerated(PAGE, "a.rs", "\none\n"), PAGE);
        assert_eq!(regenerated(PAGE, "a.rs", "two"), PAGE.replace("one", "two"));
    }

    #[test]
    fn a_difference_shows_its_first_line() {
        let shown = first_difference("a\nb\nc", "a\nx\ny");
        assert_eq!(shown, "2 is out of date\n  file: b\n  code: x");
        assert_eq!(first_difference("a", "a\nb"), "2 is out of date\n  file: (the end)\n  code: b");
    }
}
