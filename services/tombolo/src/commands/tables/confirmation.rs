//! A mistyped `tables drop` destroys a table in every region. So a person is asked first, and told its size.

use std::time::{Duration, Instant};

use crate::client::RestTarget;
use crate::commands::pages::Paginator;
use crate::commands::scan::PAGE_ITEMS;
use crate::commands::{CommandContext, question};
use crate::failure::CliError;
use crate::output::{print_note, with_spinner};

/// The longest count. After it, the question names the items so far.
const COUNTING_TIME_MAX: Duration = Duration::from_secs(10);

/// Fails if a person at a terminal does not confirm the drop of `table`.
pub(super) fn confirm_drop(cx: &CommandContext<'_>, table: &str) -> Result<(), CliError> {
    if !question::has_person() {
        return Ok(());
    }
    super::fetch(cx, table)?;
    let items = with_spinner("counting", || count(cx, table)).unwrap_or_else(|failure| {
        print_note(&format!("cannot count the items: {failure}"));
        "all its items".to_owned()
    });
    if question::ask(&format!("Drop the table {table:?} with {items}, in every region?"))? {
        Ok(())
    } else {
        Err(CliError::NotDropped { what: "table", name: table.to_owned() })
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
