//! A mistyped `tables drop` destroys a table in every region. So a person is asked first, and told its size.
//!
//! A script has no terminal, and is not asked.

use std::io::{self, IsTerminal as _, Write as _};
use std::time::{Duration, Instant};

use crate::client::RestTarget;
use crate::commands::CommandContext;
use crate::commands::pages::Paginator;
use crate::commands::scan::PAGE_ITEMS;
use crate::failure::CliError;
use crate::output::{print_note, with_spinner};

/// The longest count. After it, the question names the items so far.
const COUNTING_TIME_MAX: Duration = Duration::from_secs(10);

/// Fails if a person at a terminal does not confirm the drop of `table`.
pub(super) fn confirm_drop(cx: &CommandContext<'_>, table: &str) -> Result<(), CliError> {
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return Ok(());
    }
    super::fetch(cx, table)?;
    let items = with_spinner("counting", || count(cx, table)).unwrap_or_else(|failure| {
        print_note(&format!("cannot count the items: {failure}"));
        "all its items".to_owned()
    });
    write!(io::stderr(), "Drop the table {table:?} with {items}, in every region? [y/N] ")?;
    let mut answer = String::new();
    let read = io::stdin().read_line(&mut answer);
    read.map_err(|source| CliError::Input { what: "standard input".to_owned(), source })?;
    match answer.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(CliError::NotDropped { name: table.to_owned() }),
    }
}

/// Counts by a scan, which needs neither the admin listener nor another region.
fn count(cx: &CommandContext<'_>, table: &str) -> Result<String, CliError> {
    let keys = RestTarget::table(table).segment("items").with("keys_only", "true");
    let mut pages = Paginator::new(keys.with("consistency", "eventual"), PAGE_ITEMS, None);
    let began = Instant::now();
    let mut items = 0;
    while let Some(page) = pages.next_page(&cx.client, &cx.options.url)? {
        items += page.len();
        if began.elapsed() > COUNTING_TIME_MAX {
            return Ok(format!("at least {items} items"));
        }
    }
    Ok(if items == 1 { "1 item".to_owned() } else { format!("{items} items") })
}
