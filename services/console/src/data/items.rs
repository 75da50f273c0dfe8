//! The Items page: the items of a table, found by the prefix of their keys or through an index.

pub(super) mod detail;
pub(super) mod transaction;
pub(super) mod write;

use askama::Template;

use super::choice::{Choice, choices};
use super::key;
use super::model::index::shown_fields;
use super::model::{Item, ItemExt, Labelled, Table};
use super::paging::{self, Pager, with_filled};
use crate::command::ShellCommand;
use crate::context::Context;
use crate::error::Error;
use crate::url::encode;
use crate::view::{NavSection, PageResult, Rendered};

#[derive(Template)]
#[template(path = "data/items.html")]
struct ItemsPage<'a> {
    cx: &'a Context,
    tables: Vec<Choice>,
    table: &'a str,
    /// The table's definition, if it has indexes.
    indexed: Option<&'a Table>,
    search: SearchForm<'a>,
    items: Vec<Item>,
    pager: Pager,
    is_refused: bool,
}

/// The fields of the two search forms.
struct SearchForm<'a> {
    /// The prefix as it was typed.
    text: &'a str,
    prefix: String,
    index: &'a str,
    /// The values of the index's leading fields.
    equal: Vec<&'a str>,
    from: &'a str,
    to: &'a str,
    is_reverse: bool,
}

impl<'a> SearchForm<'a> {
    fn of(cx: &'a Context) -> Self {
        let [text, index, from, to] =
            ["prefix", "index", "from", "to"].map(|name| cx.param(name).unwrap_or_default());
        let mut equal = cx.params("equal");
        while equal.pop_if(|value| value.is_empty()).is_some() {}
        let is_reverse = cx.filled("reverse").is_some();
        Self { text, prefix: key::typed(text), index, equal, from, to, is_reverse }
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

    async fn fetch(&self, cx: &Context, table: &str) -> Result<(Vec<Item>, Pager), Error> {
        if self.equal.contains(&"") {
            let reason = r#"Fill in the fields from the first one on. Write an empty text as ""."#;
            return Err(Error::Input(reason.to_owned()));
        }
        let list = match self.index {
            "" => "items".to_owned(),
            index => format!("indexes/{}", encode(index)),
        };
        let target = format!("{}/{list}?consistency=eventual", Table::target(table));
        let target = self.with_bounds(&target, &[("prefix", &self.prefix)]);
        let link = self.with_bounds(
            "items",
            &[("table", table), ("prefix", self.text), ("index", self.index)],
        );
        paging::fetch(cx, &target, &link).await.map(|page| (page.rows, page.pager))
    }

    fn command(&self, cx: &Context, table: &str) -> ShellCommand {
        let command = cx.command(&["scan"]).arg(table).option("--consistency", "eventual");
        let options =
            [("prefix", &*self.prefix), ("index", self.index)].into_iter().chain(self.bounds());
        let command = options
            .filter(|(_, value)| !value.is_empty())
            .fold(command, |command, (name, value)| command.option(&format!("--{name}"), value));
        if self.is_reverse { command.flag("--reverse") } else { command }
    }

    fn indexes(&self, table: &Table) -> Vec<Choice> {
        choices(table.indexes.keys(), self.index)
    }

    /// A value for each field of the table's longest index.
    fn values(&self, table: &Table) -> Vec<&'a str> {
        let fields = table.indexes.values().map(|index| index.fields.len()).max();
        (0..fields.unwrap_or_default())
            .map(|nth| self.equal.get(nth).copied().unwrap_or_default())
            .collect()
    }
}

pub(super) async fn list(cx: &Context) -> PageResult {
    let all = Table::all(cx).await?;
    let table = cx.filled("table").or(all.first().map(|it| &*it.name)).unwrap_or_default();
    let search = SearchForm::of(cx);
    let may_search = !table.is_empty() && cx.may_read_items();
    let found = if may_search { search.fetch(cx, table).await } else { Ok(Default::default()) };
    // A refused look-up, as in an index that is being built, keeps its form.
    let ((items, pager), refusal) = match found {
        Err(error) if !search.index.is_empty() && !error.is_unauthenticated() => {
            (Default::default(), Some(error))
        }
        found => (found?, None),
    };
    let indexed = all.iter().find(|it| may_search && it.name == table && !it.indexes.is_empty());
    let tables = choices(all.iter().map(|it| &it.name), table);
    let list = ItemsPage {
        cx,
        tables,
        table,
        indexed,
        search,
        items,
        pager,
        is_refused: refusal.is_some(),
    };
    Ok(refusal.iter().fold(Rendered::page(NavSection::Items, "Items", &list)?, Rendered::failed))
}
