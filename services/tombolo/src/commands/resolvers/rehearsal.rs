//! Rehearses a source on a whole table, and prints the differences as their pages arrive.
//!
//! A table lists the fields that would change, and the errors. JSON has one line for each contested item.

use serde_json::Value;
use serde_json::value::RawValue;
use tombolo_bodies::items::PageBody;
use tombolo_console::{FieldDifference, RehearsedItem, RehearsedItemExt, ValueDifference};

use super::MEDIA;
use crate::cli::OutputFormat;
use crate::client::{RestCall, RestTarget};
use crate::commands::CommandContext;
use crate::failure::CliError;
use crate::output::{Grid, brief, plain};

/// The number of items per request.
const PAGE_ITEMS: &str = "100";
/// The differing fields that an item lists.
const FIELDS: usize = 10;

/// Prints how `source` would change `table`. Returns the number of items for which it fails.
pub(super) fn print(
    cx: &mut CommandContext<'_>,
    table: &str,
    source: &str,
) -> Result<u64, CliError> {
    let admin = cx.options.admin();
    let first = RestTarget::table(table).segment("rehearsal");
    let first = first.with("limit", PAGE_ITEMS);
    let mut grid = Grid::new(["KEY", "PATH", "NOW", "WOULD BE"]).optional("PATH");
    let mut contested = 0_u64;
    let mut changing = 0;
    let mut failing = 0;
    let mut next = Some(first.clone());
    while let Some(resource) = next {
        let call = RestCall::new("POST", &admin, resource).body(MEDIA, source).read_only();
        let reply = cx.client.send(call)?;
        let page: PageBody<&RawValue> = reply.read()?;
        for json in page.items.into_iter().map(RawValue::get) {
            let item: RehearsedItem = reply.parse(json)?;
            contested += 1;
            changing += u64::from(item.changes());
            failing += u64::from(item.error.is_some());
            match cx.printer.format {
                OutputFormat::Json => {
                    cx.printer.line(&format!(
                        r#"{{"table":{},{}"#,
                        Value::from(table),
                        &json[1..]
                    ))?;
                }
                OutputFormat::Table => rows(&item).into_iter().for_each(|row| grid.row(row)),
            }
        }
        if cx.printer.format == OutputFormat::Table && changing + failing > 0 {
            cx.printer.grid(&mut grid)?;
        }
        cx.printer.flush()?;
        next = page.next.map(|after| first.clone().with("after", &after));
    }
    if cx.printer.format == OutputFormat::Table {
        let counts =
            format!("{contested} contested, {changing} would change, {failing} would fail");
        cx.printer.line(&format!("{}: {counts}", plain(table)))?;
        cx.printer.flush()?;
    }
    Ok(failing)
}

/// The rows of an item; none if it stays as it is. A dash stands for a deleted item or an absent field.
fn rows(item: &RehearsedItem) -> Vec<[String; 4]> {
    let key = || plain(&item.key);
    let cell = |text: Option<String>| plain(text.as_deref().unwrap_or("-"));
    if let Some(error) = &item.error {
        let now = brief(item.now().as_deref().unwrap_or("-"));
        return vec![[key(), String::new(), now, format!("error: {}", plain(error))]];
    }
    let ValueDifference { fields, more } = item.difference(FIELDS);
    let row =
        |FieldDifference { path, left, right }| [key(), plain(&path), cell(left), cell(right)];
    let rest = (more > 0).then(|| [key(), format!("({more} more)"), String::new(), String::new()]);
    fields.into_iter().map(row).chain(rest).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(item: &str) -> Vec<String> {
        rows(&serde_json::from_str(item).unwrap()).iter().map(|row| row.join("|")).collect()
    }

    #[test]
    fn fields_are_bounded_and_an_error_cannot_control_the_terminal() {
        let long = lines(r#"{"key":"k","now":[],"would_be":[0,1,2,3,4,5,6,7,8,9,10,11]}"#);
        assert_eq!((&*long[0], &*long[FIELDS], long.len()), ("k|/0|-|0", "k|(2 more)||", 11));
        let failed = lines(r#"{"key":"k","now_deleted":true,"error":"\u001b[2J"}"#);
        assert_eq!(failed, [r"k||-|error: \u{1b}[2J"]);
    }
}
