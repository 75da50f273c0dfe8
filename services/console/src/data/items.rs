//! The Items page: the items of a table in columns, found by their keys, an index or a filter.

mod columns;
pub(super) mod count;
pub(super) mod detail;
mod explanation;
mod field_changes;
mod filter;
mod form;
mod merge;
pub(super) mod redis;
mod search;
mod text_edits;
pub(super) mod transaction;
pub(super) mod write;

use askama::Template;

use self::columns::{Columns, ItemRow};
use self::search::{FoundItems, SearchForm};
use super::model::Table;
use super::model::index::shown_fields;
use super::{Choice, choices, key};
use crate::context::Context;
use crate::error::Error;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

#[derive(Template)]
#[template(path = "data/items.html")]
struct ItemsPage<'a> {
    cx: &'a Context,
    tables: Vec<Choice>,
    /// The table's definition, if the viewer may read its items.
    definition: Option<&'a Table>,
    search: SearchForm<'a>,
    found: FoundItems,
    columns: Columns,
    rows: Vec<ItemRow>,
    refusal: Option<Error>,
}

pub(super) async fn list(cx: &Context) -> PageResult {
    let all = Table::all(cx).await?;
    let first = all.iter().find(|table| cx.may_read_table(&table.name)).or(all.first());
    let name = cx.filled("table").or(first.map(|table| &*table.name)).unwrap_or_default();
    let definition = all.iter().find(|table| table.name == name);
    if definition.is_none() && !name.is_empty() && cx.may_read_items() {
        // The region says why the table is not listed.
        Table::requested(cx).await?;
    }
    let mut page = ItemsPage {
        cx,
        tables: choices(all.iter().map(|table| &table.name), name),
        definition: definition.filter(|_| cx.may_read_table(name)),
        search: SearchForm::of(cx, name),
        found: FoundItems::default(),
        columns: Columns::default(),
        rows: Vec::new(),
        refusal: None,
    };
    // A refused search keeps its form, and the error stands below it.
    match page.fill().await {
        Err(error) if error.is_unauthenticated() => return Err(error),
        filled => page.refusal = filled.err(),
    }
    let status = page.refusal.as_ref().map(Error::status);
    Ok(Rendered::page(NavSection::Items, "Items", &page)?.with_status(status))
}

impl ItemsPage<'_> {
    async fn fill(&mut self) -> Result<(), Error> {
        let Some(table) = self.definition else { return Ok(()) };
        let chosen = &self.search.columns;
        self.columns = Columns::of(chosen, &[]);
        self.found = self.search.fetch(self.cx, table).await?;
        let items = std::mem::take(&mut self.found.items);
        if table.is_redis() {
            self.columns.headings = ["Type", "Size", "Value"].map(str::to_owned).into();
            self.rows = redis::rows(self.cx, &table.name, items).await;
            return Ok(());
        }
        self.columns = if chosen.is_empty() && !items.is_empty() {
            Columns::of(chosen, &items)
        } else {
            // These items do not tell which other fields there are.
            Columns::of(chosen, &self.search.sample(self.cx).await?)
        };
        self.rows = items.into_iter().map(|item| self.columns.row(item)).collect();
        Ok(())
    }

    fn has_deadlines(&self) -> bool {
        self.rows.iter().any(|row| row.item.expires_at.is_some())
    }

    /// The number of all matches, if this page has them all.
    fn total(&self) -> Option<String> {
        let is_whole = self.found.pager.first.is_none() && self.found.pager.next.is_none();
        is_whole.then(|| format::counted(self.rows.len() as u64, self.search.noun()))
    }
}
