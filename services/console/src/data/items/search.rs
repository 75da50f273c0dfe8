//! The search of the Items page, as REST calls, as links and as a command.
//!
//! One call examines a bounded number of items, so a rare match may lie many empty answers away. A page goes on
//! until it is full or has spent its budget, and then says how far it came.

use std::time::Duration;

use serde::Deserialize;
use tokio::time::Instant;

use super::columns;
use super::filter::FilterForm;
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::data::model::{Item, Table};
use crate::data::paging::{Pager, ROWS_MAX, with_filled};
use crate::data::{Choice, choices, key};
use crate::error::Error;
use crate::url::encode;

/// A search or a count makes at most this many calls, and begins none after this time.
const SEARCH_CALLS_MAX: usize = 200;
const SEARCH_TIME_MAX: Duration = Duration::from_secs(2);
/// A page with this much data is full.
const FULL_BYTES: usize = 1 << 20;

/// The fields of the search form.
pub(super) struct SearchForm<'a> {
    pub(super) table: &'a str,
    /// The prefix as it was typed.
    pub(super) text: &'a str,
    pub(super) prefix: String,
    pub(super) index: &'a str,
    /// The values of the index's leading fields.
    equal: Vec<&'a str>,
    pub(super) from: &'a str,
    pub(super) to: &'a str,
    pub(super) is_reverse: bool,
    pub(super) filter: FilterForm<'a>,
    /// The pointers of the chosen columns.
    pub(super) columns: Vec<String>,
}

/// The answer to a scan or a count, or the sum of several.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct FoundItems {
    pub(super) items: Vec<Item>,
    pub(super) count: u64,
    pub(super) examined: u64,
    pub(super) next: Option<String>,
    #[serde(skip)]
    pub(super) pager: Pager,
}

impl<'a> SearchForm<'a> {
    pub(super) fn of(cx: &'a Context, table: &'a str) -> Self {
        let [text, index, from, to] =
            ["prefix", "index", "from", "to"].map(|name| cx.param(name).unwrap_or_default());
        let mut equal = cx.params("equal");
        while equal.pop_if(|value| value.is_empty()).is_some() {}
        Self {
            table,
            text,
            prefix: key::typed(text),
            index,
            equal,
            from,
            to,
            is_reverse: cx.filled("reverse").is_some(),
            filter: FilterForm::of(cx),
            columns: columns::chosen(cx),
        }
    }

    /// True if it asks for more than a prefix.
    pub(super) fn has_conditions(&self) -> bool {
        !self.filter.is_empty() || [self.index, self.from, self.to] != [""; 3]
    }

    pub(super) fn noun(&self) -> &'static str {
        if self.has_conditions() || !self.prefix.is_empty() { "matching item" } else { "item" }
    }

    /// The parameters that the contract, the page and the command share.
    fn bounds(&self) -> Vec<(&'static str, &'a str)> {
        let equal = self.equal.iter().map(|value| ("equal", *value));
        equal.chain([("from", self.from), ("to", self.to)]).collect()
    }

    fn with_bounds(&self, target: &str, pairs: &[(&str, &str)]) -> String {
        let reverse = [("reverse", if self.is_reverse { "true" } else { "" })];
        with_filled(target, &[pairs, &self.bounds(), &reverse].concat())
    }

    fn with_columns(&self, target: &str, name: &str) -> String {
        let pairs: Vec<_> = self.columns.iter().map(|pointer| (name, pointer.as_str())).collect();
        with_filled(target, &pairs)
    }

    /// The URL of the page `path` for this search, without its columns.
    pub(super) fn link(&self, path: &str) -> String {
        let pairs = [("table", self.table), ("prefix", self.text), ("index", self.index)];
        self.filter.added_to(&self.with_bounds(path, &pairs))
    }

    /// The REST target of all matching items.
    pub(super) fn target(&self) -> Result<String, Error> {
        if self.equal.contains(&"") {
            let reason = r#"Fill in the fields from the first one on. Write an empty text as ""."#;
            return Err(Error::Input(reason.to_owned()));
        }
        let list = match self.index {
            "" if self.equal.is_empty() => "items".to_owned(),
            "" => return Err(Error::Input("Choose the index to look these values up in.".into())),
            index => format!("indexes/{}", encode(index)),
        };
        let target = format!("{}/{list}?consistency=eventual", Table::target(self.table));
        Ok(self.with_bounds(
            &target,
            &[("prefix", &self.prefix), ("filter", &self.filter.selector()?)],
        ))
    }

    /// Reads one page. Redis keys come without their values, which may be huge.
    pub(super) async fn fetch(&self, cx: &Context, table: &Table) -> Result<FoundItems, Error> {
        let target = if table.is_redis() {
            self.target()? + "&keys_only=true"
        } else {
            self.with_columns(&self.target()?, "field")
        };
        let mut found = gather(cx, &target).await?;
        let link = self.with_columns(&self.link("items"), "column");
        found.pager = Pager::new(&link, cx.filled("cursor"), found.next.take());
        Ok(found)
    }

    /// Reads a few whole items with the prefix.
    pub(super) async fn sample(&self, cx: &Context) -> Result<Vec<Item>, Error> {
        let target = Table::target(self.table) + "/items?consistency=eventual&limit=20";
        let call = AdminCall::get(with_filled(&target, &[("prefix", &self.prefix)]));
        Ok(cx.send(call).await?.json::<FoundItems>()?.items)
    }

    pub(super) fn command(&self, cx: &Context) -> ShellCommand {
        let mut command = cx.command(&["scan"]).arg(self.table).option("--consistency", "eventual");
        let selector = self.filter.selector().unwrap_or_else(|_| "SELECTOR".to_owned());
        let mut options = vec![("prefix", &*self.prefix), ("index", self.index)];
        options.extend(self.bounds());
        options.push(("filter", &selector));
        options.extend(self.columns.iter().map(|pointer| ("field", pointer.as_str())));
        for (name, value) in options {
            if !value.is_empty() {
                command = command.option(&format!("--{name}"), value);
            }
        }
        if self.is_reverse { command.flag("--reverse") } else { command }
    }

    pub(super) fn indexes(&self, table: &Table) -> Vec<Choice> {
        choices(table.indexes.keys(), self.index)
    }

    pub(super) fn uses_index(&self) -> bool {
        !self.index.is_empty() || self.bounds().iter().any(|(_, value)| !value.is_empty())
    }

    /// A value for each field of the table's longest index.
    pub(super) fn values(&self, table: &Table) -> Vec<&'a str> {
        let fields = table.indexes.values().map(|index| index.fields.len()).max();
        (0..fields.unwrap_or_default())
            .map(|nth| self.equal.get(nth).copied().unwrap_or_default())
            .collect()
    }
}

/// Adds up the answers of `target` from the request's cursor on, until they fill a page or the budget is spent.
pub(super) async fn gather(cx: &Context, target: &str) -> Result<FoundItems, Error> {
    let began = Instant::now();
    let mut sum =
        FoundItems { next: cx.filled("cursor").map(str::to_owned), ..FoundItems::default() };
    let mut bytes = 0;
    for call in 0..SEARCH_CALLS_MAX {
        let limit = (ROWS_MAX - sum.items.len()).to_string();
        let pairs = [("limit", &*limit), ("cursor", sum.next.as_deref().unwrap_or_default())];
        let reply = match cx.send(AdminCall::get(with_filled(target, &pairs))).await {
            // The token's rate is a budget too.
            Err(error) if call > 0 && error.status() == 429 => break,
            reply => reply?,
        };
        let page: FoundItems = reply.json()?;
        sum.items.extend(page.items);
        sum.count += page.count;
        sum.examined += page.examined;
        sum.next = page.next;
        bytes += reply.body.len();
        let is_full = sum.items.len() >= ROWS_MAX || bytes >= FULL_BYTES;
        if sum.next.is_none() || is_full || began.elapsed() >= SEARCH_TIME_MAX {
            break;
        }
    }
    Ok(sum)
}
