//! A command that destroys data asks a person first. A script has no terminal, and cannot be asked.

use std::io::{self, IsTerminal as _, Write as _};
use std::time::{Duration, Instant};

use tombolo_findings::format::counted;

use super::CommandContext;
use super::pages::Paginator;
use super::scan::PAGE_ITEMS;
use crate::client::RestTarget;
use crate::failure::CliError;
use crate::output::{print_note, with_spinner};

/// The longest count. After it, the question names the items so far.
const COUNTING_TIME_MAX: Duration = Duration::from_secs(10);

pub(super) fn has_person() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// Returns true if the person answers yes.
pub(super) fn ask(question: &str) -> Result<bool, CliError> {
    write!(io::stderr(), "{question} [y/N] ")?;
    let mut answer = String::new();
    let read = io::stdin().read_line(&mut answer);
    read.map_err(|source| CliError::Input { what: "standard input".to_owned(), source })?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Returns the number of the items of `list`, in words for a question.
pub(super) fn count_items(cx: &CommandContext<'_>, list: RestTarget) -> String {
    with_spinner("counting", || scan_keys(cx, list)).unwrap_or_else(|failure| {
        print_note(&format!("cannot count the items: {failure}"));
        "an unknown number of items".to_owned()
    })
}

/// Counts by a scan, which needs neither the admin listener nor another region.
fn scan_keys(cx: &CommandContext<'_>, list: RestTarget) -> Result<String, CliError> {
    let keys = list.with("keys_only", "true").with("consistency", "eventual");
    let mut pages = Paginator::new(keys, PAGE_ITEMS, None);
    let began = Instant::now();
    let mut items = 0;
    while let Some(page) = pages.next_page(&cx.client, &cx.options.url)? {
        items += page.len() as u64;
        if began.elapsed() > COUNTING_TIME_MAX {
            return Ok(format!("at least {}", counted(items, "item")));
        }
    }
    Ok(counted(items, "item"))
}
