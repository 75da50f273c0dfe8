//! The Items page: the items of a table in key order, found by prefix.

pub(super) mod detail;
pub(super) mod write;

use askama::Template;

use super::choice::{Choice, choices};
use super::key;
use super::model::{Item, Table};
use super::paging::{self, Pager, with_filled};
use crate::command::Command;
use crate::context::Context;
use crate::view::{NavSection, PageResult, Rendered};

#[derive(Template)]
#[template(path = "data/items.html")]
struct List<'a> {
    cx: &'a Context,
    tables: Vec<Choice>,
    table: &'a str,
    /// The prefix as it was typed.
    text: &'a str,
    prefix: String,
    items: Vec<Item>,
    pager: Pager,
    command: Command,
}

pub(super) async fn list(cx: &Context) -> PageResult {
    let names: Vec<_> = Table::all(cx).await?.into_iter().map(|table| table.name).collect();
    let table = cx.filled("table").or(names.first().map(String::as_str)).unwrap_or_default();
    let text = cx.param("prefix").unwrap_or_default();
    let prefix = key::typed(text);
    let (items, pager) = if table.is_empty() || !cx.may_read_items() {
        (Vec::new(), Pager::default())
    } else {
        let target = Table::target(table) + "/items?consistency=eventual";
        let link = with_filled("items", &[("table", table), ("prefix", text)]);
        let page = paging::fetch(cx, &with_filled(&target, &[("prefix", &prefix)]), &link).await?;
        (page.rows, page.pager)
    };
    let mut command = cx.command(&["scan"]).arg(table).option("--consistency", "eventual");
    if !prefix.is_empty() {
        command = command.option("--prefix", &prefix);
    }
    let tables = choices(&names, table);
    Rendered::page(
        NavSection::Items,
        "Items",
        &List { cx, tables, table, text, prefix, items, pager, command },
    )
}
