//! Creating, changing and deleting an item.

use askama::Template;

use super::detail;
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::data::condition::{explained, if_match, reworded};
use crate::data::json::Json;
use crate::data::model::{Item, ItemExt, Labelled, Table, item};
use crate::data::paging::with_filled;
use crate::data::{key, ttl};
use crate::error::Error;
use crate::url::with_query;
use crate::view::{NavSection, PageResult, Rendered};

/// A command reads a longer value from a file.
const INLINE_BYTES: usize = 1_000;

/// A write as its form holds it.
pub(super) struct ItemForm<'a> {
    pub(super) table: &'a Table,
    pub(super) key: String,
    /// The new value, a patch, or the amount to add to a counter.
    pub(super) text: String,
    /// The floor of a new bounded counter; empty for the default.
    pub(super) floor: &'a str,
    /// The version that was shown; empty if there was no item.
    pub(super) version: &'a str,
    /// The time to live; empty for the default.
    pub(super) ttl: &'a str,
    /// `merge` or `operations` for the patch of a document, else empty.
    pub(super) patch: &'a str,
}

#[derive(Template)]
#[template(path = "data/item_new.html")]
struct NewItemPage<'a> {
    cx: &'a Context,
    draft: ItemForm<'a>,
}

#[derive(Template)]
#[template(path = "data/item_delete.html")]
struct DeleteItemPage<'a> {
    cx: &'a Context,
    draft: ItemForm<'a>,
    item: Option<&'a Item>,
    command: ShellCommand,
}

impl<'a> ItemForm<'a> {
    pub(super) fn of(table: &'a Table, key: &str, item: Option<&'a Item>) -> Self {
        let edited = item.filter(|item| item.is_editable() && !table.takes_increments());
        let value = edited.and_then(|item| item.values().pop());
        let text = value.map(Json::pretty).unwrap_or_default();
        let version = item.map_or("", |item| &item.version);
        Self { table, key: key.to_owned(), text, floor: "", version, ttl: "", patch: "" }
    }

    /// The form of a new item has a typed key and no `version`. Other forms have the key in their URL.
    pub(super) fn submitted(cx: &'a Context, table: &'a Table) -> Self {
        let [key, text, floor, version, ttl, patch] =
            ["key", "value", "floor", "version", "ttl_ms", "patch"]
                .map(|name| cx.param(name).unwrap_or_default());
        let key = if cx.param("version").is_some() { key.to_owned() } else { key::typed(key) };
        Self {
            table,
            key,
            text: text.to_owned(),
            floor: floor.trim(),
            version,
            ttl: ttl.trim(),
            patch,
        }
    }

    /// True if the write creates a bounded counter.
    pub(super) fn creates_floor(&self) -> bool {
        self.table.has_floors() && self.version.is_empty()
    }

    /// True if the write adds an amount.
    pub(super) fn is_counter(&self) -> bool {
        self.table.takes_increments() && !self.creates_floor()
    }

    fn is_patch(&self) -> bool {
        self.is_counter() || !self.patch.is_empty()
    }

    /// The URL of the page `path` for this item.
    pub(super) fn link(&self, path: &str) -> String {
        with_query(path, &[("table", &self.table.name), ("key", &self.key)])
    }

    pub(super) fn command(&self, cx: &Context) -> ShellCommand {
        let body = match self.body() {
            Ok(body) if body.len() <= INLINE_BYTES => body,
            Ok(_) => "@value.json".to_owned(),
            Err(_) if self.is_counter() => r#"{"increment":AMOUNT}"#.to_owned(),
            Err(_) if self.creates_floor() => r#"{"floor":FLOOR,"value":VALUE}"#.to_owned(),
            Err(_) if self.is_patch() => "PATCH".to_owned(),
            Err(_) => "VALUE".to_owned(),
        };
        let verb = if self.is_patch() { "patch" } else { "put" };
        let key = if self.key.is_empty() { "KEY" } else { &self.key };
        let command = cx.command(&[verb]).arg(&self.table.name).arg(key).arg(body);
        let command = if self.patch == "merge" { command.flag("--merge") } else { command };
        let command = ttl::with_option(command, self.ttl);
        match self.version {
            "" => command.flag("--if-absent"),
            _ if self.is_patch() => command,
            version => command.option("--if-match", version),
        }
    }

    fn body(&self) -> Result<String, Error> {
        let integer = |name: &str, text: &str| {
            let refused = |_| Error::Input(format!("The {name} must be a 64-bit integer."));
            text.trim().parse::<i64>().map_err(refused)
        };
        if self.creates_floor() {
            let floor = if self.floor.is_empty() { 0 } else { integer("floor", self.floor)? };
            Ok(format!(r#"{{"floor":{floor},"value":{}}}"#, integer("value", &self.text)?))
        } else if self.is_counter() {
            Ok(format!(r#"{{"increment":{}}}"#, integer("amount", &self.text)?))
        } else {
            Ok(Json::parse(&self.text)?.as_str().to_owned())
        }
    }

    fn call(&self) -> Result<AdminCall, Error> {
        let method = if self.is_patch() { "PATCH" } else { "PUT" };
        let media =
            if self.patch == "merge" { "application/merge-patch+json" } else { "application/json" };
        let target =
            with_filled(&item::target(&self.table.name, &self.key), &[("ttl_ms", self.ttl)]);
        let call = AdminCall::new(method, target).body(media, self.body()?);
        match self.version {
            "" => Ok(call.header("if-none-match", "*")),
            // A patch overwrites only what it names, and a busy item would fail every condition.
            _ if self.is_patch() => Ok(call),
            version => if_match(call, version),
        }
    }

    async fn send(&self, cx: &Context) -> PageResult {
        cx.send(self.call()?).await?;
        let notice = match self.table.resolver.as_str() {
            "max" | "min" => format!("The item was written. {}", self.table.rule()),
            _ => "The item was written.".to_owned(),
        };
        if cx.may_read_items() {
            return Rendered::done(self.link("items/item"), notice);
        }
        Rendered::done(with_query("items", &[("table", &self.table.name)]), notice)
    }
}

pub(in crate::data) async fn command(cx: &Context) -> Result<ShellCommand, Error> {
    Ok(ItemForm::submitted(cx, &Table::requested(cx).await?).command(cx))
}

pub(in crate::data) async fn create_form(cx: &Context) -> PageResult {
    let table = Table::requested(cx).await?;
    let title = format!("New item in {}", table.name);
    Rendered::page(
        NavSection::Items,
        title,
        &NewItemPage { cx, draft: ItemForm::submitted(cx, &table) },
    )
}

pub(in crate::data) async fn create(cx: &Context) -> PageResult {
    match ItemForm::submitted(cx, &Table::requested(cx).await?).send(cx).await {
        Err(error) => {
            let error = reworded(
                error,
                "Key already exists",
                "Nothing was written. Choose another key, or edit the existing item.",
            );
            Rendered::refused(create_form(cx).await, error)
        }
        done => done,
    }
}

/// Writes an item. A refusal shows the present value above the operator's text.
pub(in crate::data) async fn update(cx: &Context) -> PageResult {
    match ItemForm::submitted(cx, &Table::requested(cx).await?).send(cx).await {
        Err(error) => Rendered::refused(detail::show(cx).await, explained(error)),
        done => done,
    }
}

pub(in crate::data) async fn delete_form(cx: &Context) -> PageResult {
    let table = Table::requested(cx).await?;
    let key = cx.required("key")?;
    let item = item::read(cx, cx.region(), &table.name, key).await?;
    let draft = ItemForm::of(&table, key, item.as_ref());
    let command =
        cx.command(&["delete"]).arg(&table.name).arg(key).option("--if-match", draft.version);
    Rendered::page(
        NavSection::Items,
        "Delete an item",
        &DeleteItemPage { cx, draft, item: item.as_ref(), command },
    )
}

pub(in crate::data) async fn delete(cx: &Context) -> PageResult {
    let (table, key) = (cx.required("table")?, cx.required("key")?);
    let call =
        if_match(AdminCall::new("DELETE", item::target(table, key)), cx.required("version")?)?;
    match cx.send(call).await {
        Ok(_) => Rendered::done(key::link(table, key), "The item was deleted."),
        Err(error) => Rendered::refused(delete_form(cx).await, explained(error)),
    }
}
