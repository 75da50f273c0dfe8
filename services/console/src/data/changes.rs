//! The Changes page: the latest entries of the change feed since the page was opened, newest first.
//!
//! The page's event stream keeps its position and its rows, and reads one page of the feed per update. If the
//! writes are faster than that, it skips to the present and says so.

use std::collections::VecDeque;

use askama::Template;
use tombolo_bodies::items::{ChangeBody, ChangesBody};

use super::json::Json;
use super::model::{Table, label};
use super::paging::{ROWS_MAX, with_filled};
use super::{Choice, choices, key};
use crate::command::ShellCommand;
use crate::context::Context;
use crate::error::Error;
use crate::view::{NavSection, PageResult, Rendered};

/// The position that stands for the present.
const NOW: &str = "now";

/// The end of the feed, as far as one page has read it.
pub(crate) struct RecentChanges {
    position: String,
    rows: VecDeque<ChangeRow>,
    /// The number of entries read. It gives each row an id.
    entries: u64,
    has_skipped: bool,
}

/// An entry with only excerpts of its values.
struct ChangeRow {
    number: u64,
    entry: ChangeBody<Json>,
    excerpts: Vec<String>,
}

#[derive(Template)]
#[template(path = "data/changes.html")]
struct ChangesPage<'a> {
    cx: &'a Context,
    tables: Vec<Choice>,
    tail: &'a RecentChanges,
    command: ShellCommand,
}

impl ChangeRow {
    fn label(&self) -> Option<String> {
        label(self.entry.r#type.as_deref(), self.entry.encoding.as_deref())
    }
}

impl RecentChanges {
    async fn advance(&mut self, cx: &Context, target: &str) -> Result<(), Error> {
        let read = async |since: &str| {
            cx.get::<ChangesBody<ChangeBody<Json>>>(&with_filled(target, &[("since", since)])).await
        };
        let ChangesBody { changes, mut next, more } = read(&self.position).await?;
        if more {
            next = read(NOW).await?.next;
            self.has_skipped = true;
        }
        self.position = next;
        for mut entry in changes {
            let siblings = core::mem::take(&mut entry.siblings).into_iter().map(|it| it.value);
            let excerpts = entry.value.take().into_iter().chain(siblings).map(|it| it.excerpt());
            self.entries += 1;
            self.rows.push_front(ChangeRow {
                number: self.entries,
                excerpts: excerpts.collect(),
                entry,
            });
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
    let tables = choices(Table::names(cx).await?, table);
    let mut tail = cx.tail.take().unwrap_or_else(|| {
        let position = cx.filled("since").unwrap_or(NOW).to_owned();
        RecentChanges { position, rows: VecDeque::new(), entries: 0, has_skipped: false }
    });
    let read = tail
        .advance(cx, &with_filled("/v1/changes?limit=1000&consistency=eventual", &filters))
        .await;
    let page = read.and_then(|()| {
        let list = ChangesPage { cx, tables, tail: &tail, command };
        Ok(Rendered::page(NavSection::Changes, "Changes", &list)?.live_since(&tail.position))
    });
    cx.tail.set(Some(tail));
    page
}
