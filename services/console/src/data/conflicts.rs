//! The Conflicts page: an inbox of lost writes. Each settlement is reviewed before it is made.

mod action;
mod combination;
mod group;
pub(super) mod pick;
pub(super) mod review;
pub(super) mod settle;

use askama::Template;

use self::action::SettlementKind;
use self::group::ConflictGroup;
use super::model::{Conflict, ConflictExt, Labelled, Table, read_counts};
use super::paging::{self, Paged, Pager, ROWS_MAX, with_filled};
use super::{Choice, choices, key};
use crate::context::Context;
use crate::error::Error;
use crate::format;
use crate::url::with_query;
use crate::view::{NavSection, PageResult, Rendered};

const TABS: [(&str, &str); 4] =
    [("open", "Open"), ("restored", "Restored"), ("dismissed", "Dismissed"), ("all", "All")];

/// The operator's place in the inbox. A review carries it along and returns there.
#[derive(Clone, Copy)]
struct ConflictFilter<'a> {
    table: &'a str,
    /// The key as it was typed.
    key: &'a str,
    state: &'a str,
    cursor: &'a str,
}

#[derive(Template)]
#[template(path = "data/conflicts.html")]
struct ConflictsPage<'a> {
    cx: &'a Context,
    filter: ConflictFilter<'a>,
    tables: Vec<Choice>,
    /// The number of open conflicts, if it is known.
    open: Option<String>,
    groups: Vec<ConflictGroup>,
    pager: Pager,
}

impl<'a> ConflictFilter<'a> {
    fn of(cx: &'a Context) -> Self {
        let [table, key, cursor] =
            ["table", "key", "cursor"].map(|name| cx.param(name).unwrap_or_default());
        Self { table, key, cursor, state: cx.filled("state").unwrap_or("open") }
    }

    fn link(&self, path: &str) -> String {
        let Self { table, key, state, cursor } = *self;
        with_filled(path, &[("table", table), ("key", key), ("state", state), ("cursor", cursor)])
    }

    /// Each tab's label, its link, and the value of its `aria-current`.
    fn tabs(&self) -> [(&'static str, String, Option<&'static str>); 4] {
        TABS.map(|(state, label)| {
            let link = Self { state, cursor: "", ..*self }.link("conflicts");
            (label, link, (state == self.state).then_some("page"))
        })
    }

    fn pick_link(&self, conflict: &Conflict) -> String {
        with_query(&self.link("conflicts/pick"), &[("conflict", &Selected::token(conflict, ""))])
    }

    fn review_link(&self, conflict: &Conflict, action: &str) -> String {
        let token = Selected::token(conflict, "");
        with_query(&self.link("conflicts/review"), &[("action", action), ("conflict", &token)])
    }
}

pub(super) async fn list(cx: &Context) -> PageResult {
    let filter = ConflictFilter::of(cx);
    let state = if filter.state == "all" { "" } else { filter.state };
    let target = ConflictFilter { key: &key::typed(filter.key), state, cursor: "", ..filter }
        .link("/v1/conflicts");
    let first = ConflictFilter { cursor: "", ..filter }.link("conflicts");
    let Paged { rows: conflicts, pager, refresh } = paging::fetch(cx, &target, &first).await?;
    let tables = choices(Table::names(cx).await?, filter.table);
    let counts = read_counts(cx).await?.tables.into_iter();
    let counts = counts.filter(|count| filter.table.is_empty() || count.table == filter.table);
    let open = counts.map(|count| count.open_conflicts).sum::<Option<u64>>();
    let open = open.filter(|_| cx.may_monitor() && filter.key.is_empty()).map(format::count);
    let view = Rendered::page(
        NavSection::Conflicts,
        "Conflicts",
        &ConflictsPage { cx, filter, tables, open, groups: ConflictGroup::all(conflicts), pager },
    )?;
    Ok(view.live_every(refresh))
}

/// A conflict that the operator chose. A form carries it as a token of plain ASCII, so browsers leave every key as it is.
struct Selected {
    id: String,
    table: String,
    key: String,
    /// The item's version in the review; empty before it.
    version: String,
}

/// A chosen conflict that is not settled, and the reason.
struct Omission {
    selected: Selected,
    reason: String,
}

impl Selected {
    fn token(conflict: &Conflict, version: &str) -> String {
        let Conflict { id, table, key, .. } = conflict;
        let fields = [("id", id.as_str()), ("table", table), ("key", key), ("version", version)];
        form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish()
    }

    /// The conflicts of a request: at least one, and at most a page.
    fn all(cx: &Context) -> Result<Vec<Self>, Error> {
        let tokens = cx.params("conflict");
        if !(1..=ROWS_MAX).contains(&tokens.len()) {
            return Err(Error::Input(format!("Select 1 to {ROWS_MAX} conflicts.")));
        }
        let all: Option<_> = tokens.into_iter().map(Self::parse).collect();
        all.ok_or_else(|| Error::Input("The selection cannot be read. Select again.".to_owned()))
    }

    fn parse(token: &str) -> Option<Self> {
        let field = |name: &str| {
            let mut fields = form_urlencoded::parse(token.as_bytes());
            fields.find(|field| field.0 == name).map(|field| field.1.into_owned())
        };
        Some(Self {
            id: field("id")?,
            table: field("table")?,
            key: field("key")?,
            version: field("version")?,
        })
    }
}
