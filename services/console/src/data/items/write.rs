//! Creating, changing and deleting an item.

use std::time::Duration;

use askama::Template;
use tombolo_bodies::tables::StrategyBody;

use super::form::ItemForm;
use super::merge::{self, SaveOutcome};
use super::redis::{self, RedisType};
use super::{detail, explanation};
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::data::condition::{changed, explained, if_match, reworded};
use crate::data::key;
use crate::data::model::{Item, ItemExt, Table, item};
use crate::data::paging::with_filled;
use crate::error::Error;
use crate::url::with_query;
use crate::view::{NavSection, PageResult, Rendered};

/// The looks at this region's copy after a write at another home, and the pause between them.
const ARRIVAL_LOOKS: usize = 10;
const ARRIVAL_PAUSE: Duration = Duration::from_millis(100);

#[derive(Template)]
#[template(path = "data/item_new.html")]
struct NewItemPage<'a> {
    cx: &'a Context,
    draft: ItemForm<'a>,
    /// The type of a new Redis key.
    kind: &'static RedisType,
}

#[derive(Template)]
#[template(path = "data/item_delete.html")]
struct DeleteItemPage<'a> {
    cx: &'a Context,
    draft: ItemForm<'a>,
    item: Option<&'a Item>,
    command: ShellCommand,
}

/// The submitted form, with the deadline that it keeps.
async fn submitted<'a>(cx: &'a Context, table: &'a Table) -> Result<ItemForm<'a>, Error> {
    let form = ItemForm::submitted(cx, table);
    if !form.replaces() || !table.takes_deadlines() || !cx.may_read(&table.name, &form.key) {
        return Ok(form);
    }
    // A table of siblings takes any version, and would bring an expired item back for ever.
    let item = redis::read_bounded(cx, table, &form.key).await?.0.ok_or_else(changed)?;
    Ok(form.keeping_deadline(Some(&item)))
}

async fn save(cx: &Context) -> PageResult {
    let table = Table::requested(cx).await?;
    let form = submitted(cx, &table).await?;
    if new_type(cx).edits_elements() {
        redis::send(cx, &table.name, &form.key, "create").await?;
    } else if !form.merges() {
        cx.send(form.call(cx)?).await?;
    } else if merge::save(cx, &form).await? == SaveOutcome::Unchanged {
        return Rendered::done(form.link("items/item"), "There was no change to save.");
    }
    let notice = match table.resolver.as_str() {
        "max" | "min" => &format!("The item was written. {}", table.rule()),
        _ => "The item was written.",
    };
    done(cx, &table, &form.key, notice).await
}

/// Leads to the item's page. That shows this region's copy, which a write at another home reaches later.
pub(super) async fn done(cx: &Context, table: &Table, key: &str, notice: &str) -> PageResult {
    if !cx.may_read(&table.name, key) {
        return Rendered::done(with_query("items", &[("table", &table.name)]), notice);
    }
    let link = with_filled(
        &key::link(&table.name, key),
        &[("cursor", cx.param("cursor").unwrap_or_default())],
    );
    let home = match &table.strategy {
        StrategyBody::LeaderFollower { home, .. } if home != cx.region() => home,
        _ => return Rendered::done(link, notice),
    };
    for _ in 0..ARRIVAL_LOOKS {
        // The next page shows the error of a read.
        let Ok((item, _)) = redis::read_bounded(cx, table, key).await else { break };
        if item.as_ref().map(|item| item.version.as_str()) != cx.filled("version") {
            return Rendered::done(link, notice);
        }
        tokio::time::sleep(ARRIVAL_PAUSE).await;
    }
    Rendered::done(
        link,
        format!("{notice} The home, {home}, has the change. This region may lack it still."),
    )
}

fn new_type(cx: &Context) -> &'static RedisType {
    RedisType::of(cx.filled("type").unwrap_or("string"))
}

pub(in crate::data) async fn command(cx: &Context) -> Result<ShellCommand, Error> {
    Ok(submitted(cx, &Table::requested(cx).await?).await?.command(cx))
}

pub(in crate::data) async fn create_form(cx: &Context) -> PageResult {
    let table = Table::requested(cx).await?;
    let title = format!("New item in {}", table.name);
    let mut draft = ItemForm::submitted(cx, &table);
    if cx.param("value").is_none() {
        draft = ItemForm { ttl: draft.ttl, ..ItemForm::of(&table, &draft.key, None) };
    }
    Rendered::page(NavSection::Items, title, &NewItemPage { cx, draft, kind: new_type(cx) })
}

pub(in crate::data) async fn create(cx: &Context) -> PageResult {
    match save(cx).await {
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

/// Writes an item. A refusal shows the present value with the operator's text.
pub(in crate::data) async fn update(cx: &Context) -> PageResult {
    match save(cx).await {
        Err(error) => Rendered::refused(detail::show(cx, Some(&error)).await, explained(error)),
        done => done,
    }
}

pub(in crate::data) async fn delete_form(cx: &Context) -> PageResult {
    let table = Table::requested(cx).await?;
    let key = cx.required("key")?;
    let (item, _) = redis::read_bounded(cx, &table, key).await?;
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
    let table = Table::requested(cx).await?;
    let key = cx.required("key")?;
    let call = if_match(
        AdminCall::new("DELETE", item::target(&table.name, key)),
        cx.required("version")?,
    )?;
    match cx.send(call).await {
        Ok(_) => done(cx, &table, key, "The item was deleted.").await,
        Err(error) => Rendered::refused(delete_form(cx).await, explained(error)),
    }
}
