//! The Changes page: the latest entries of the change feed since the page was opened, newest first.
//!
//! The page's event stream keeps its position and its rows, and reads one page of the feed per update. If the
//! writes are faster than that, it skips to the present and says so.

use std::collections::VecDeque;

use askama::Template;
use serde::Deserialize;

use super::choice::{Choice, choices};
use super::json::{Json, present};
use super::key;
use super::model::{Sibling, Table, label};
use super::paging::{ROWS_MAX, with_filled};
use crate::command::Command;
use crate::context::Context;
use crate::error::Error;
use crate::view::{NavSection, PageResult, Rendered};

/// The position that stands for the present.
const NOW: &str = "now";

/// The end of the feed, as far as one page has read it.
pub(crate) struct Tail {
    position: String,
    rows: VecDeque<Row>,
    /// The number of entries read. It gives each row an id.
    entries: u64,
    has_skipped: bool,
}

/// An entry with only excerpts of its values.
struct Row {
    number: u64,
    entry: Entry,
    excerpts: Vec<String>,
}

#[derive(Deserialize)]
struct Feed {
    changes: Vec<Entry>,
    next: String,
    #[serde(default)]
    more: bool,
}

#[derive(Deserialize)]
struct Entry {
    table: String,
    /// The entry of a dropped table has none.
    key: Option<String>,
    /// The type of a Redis value.
    #[serde(rename = "type")]
    kind: Option<String>,
    encoding: Option<String>,
    region: String,
    written_at: String,
    #[serde(default, deserialize_with = "present")]
    value: Option<Json>,
    #[serde(default)]
    siblings: Vec<Sibling>,
}

#[derive(Template)]
#[template(path = "data/changes.html")]
struct List<'a> {
    cx: &'a Context,
    tables: Vec<Choice>,
    tail: &'a Tail,
    command: Command,
}

impl Entry {
    fn label(&self) -> Option<String> {
        label(self.kind.as_deref(), self.encoding.as_deref())
    }
}

impl Tail {
    async fn advance(&mut self, cx: &Context, target: &str) -> Result<(), Error> {
        let read =
            async |since: &str| cx.get::<Feed>(&with_filled(target, &[("since", since)])).await;
        let Feed { changes, mut next, more } = read(&self.position).await?;
        if more {
            next = read(NOW).await?.next;
            self.has_skipped = true;
        }
        self.position = next;
        for mut entry in changes {
            let siblings = core::mem::take(&mut entry.siblings).into_iter().map(|it| it.value);
            let excerpts = entry.value.take().into_iter().chain(siblings).map(|it| it.excerpt());
            self.entries += 1;
            self.rows.push_front(Row { number: self.entries, excerpts: excerpts.collect(), entry });
            self.rows.truncate(ROWS_MAX);
        }
        Ok(())
    }
}

pub(super) async fn list(cx: &Context) -> PageResult {
    let table = cx.param("table").unwrap_or_default();
    let prefix = key::typed(cx.param("prefix").unwrap_or_default());
    let filters = [("table", table), ("prefix", &prefix)];
    let command = cx.command(&["changes"]).option("--since", NOW).flag("--follow");
    let command = filters
        .iter()
        .filter(|(_, value)| !value.is_empty())
        .fold(command, |command, (name, value)| command.option(&format!("--{name}"), value));
    let tables = choices(Table::all(cx).await?.into_iter().map(|table| table.name), table);
    let mut tail = cx.tail.take().unwrap_or_else(|| {
        let position = cx.filled("since").unwrap_or(NOW).to_owned();
        Tail { position, rows: VecDeque::new(), entries: 0, has_skipped: false }
    });
    let read = tail
        .advance(cx, &with_filled("/v1/changes?limit=1000&consistency=eventual", &filters))
        .await;
    let page = read.and_then(|()| {
        let list = List { cx, tables, tail: &tail, command };
        Ok(Rendered::page(NavSection::Changes, "Changes", &list)?.live_since(&tail.position))
    });
    cx.tail.set(Some(tail));
    page
}
