//! Adding and dropping an index. Each names only its index, so it needs no version of the table.

use askama::Template;
use serde_json::{Value, json};
use tombolo_bodies::tables::{IndexBody, TableBody};

use super::alter_form;
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::data::model::Table;
use crate::data::model::index::shown_fields;
use crate::error::Error;
use crate::url::with_query;
use crate::view::{NavSection, PageResult, Rendered};

#[derive(Template)]
#[template(path = "data/index_drop.html")]
struct DropIndexPage<'a> {
    cx: &'a Context,
    table: &'a str,
    name: &'a str,
    index: &'a IndexBody,
    command: ShellCommand,
}

/// The pointers of the form, one per line.
fn fields(cx: &Context) -> Vec<&str> {
    let lines = cx.param("index_fields").unwrap_or_default().lines().map(str::trim);
    lines.filter(|line| !line.is_empty()).collect()
}

fn alter_command(cx: &Context) -> ShellCommand {
    cx.command(&["tables", "alter"]).arg(cx.param("table").unwrap_or_default())
}

pub(in crate::data) fn add_command(cx: &Context) -> ShellCommand {
    let fields = match fields(cx) {
        fields if fields.is_empty() => "FIELDS".to_owned(),
        fields if fields.iter().any(|field| field.contains(',')) => json!(fields).to_string(),
        fields => fields.join(","),
    };
    alter_command(cx)
        .option("--index", format!("{}={fields}", cx.filled("index").unwrap_or("NAME")))
}

/// Sends the `definition` of the requested index, and returns to the table. `done` ends the notice.
async fn alter(cx: &Context, definition: Value, done: &str) -> PageResult {
    let (table, name) = (cx.required("table")?, cx.required("index")?);
    let body = json!({"indexes": {name: definition}});
    cx.send(AdminCall::new("PATCH", Table::target(table)).json(&body)).await?;
    Rendered::done(
        with_query("tables/edit", &[("table", table)]),
        format!("Index {name} was {done}."),
    )
}

pub(in crate::data) async fn add(cx: &Context) -> PageResult {
    match alter(cx, json!({"fields": fields(cx)}), "added").await {
        Err(error) => Rendered::refused(alter_form(cx).await, error),
        done => done,
    }
}

pub(in crate::data) async fn drop_form(cx: &Context) -> PageResult {
    let TableBody { name: table, indexes, .. } = &Table::requested(cx).await?.body;
    let name = cx.required("index")?;
    let missing = || Error::Input(format!("Table {table} has no index “{name}”."));
    let index = indexes.get(name).ok_or_else(missing)?;
    let command = alter_command(cx).option("--drop-index", name);
    Rendered::page(
        NavSection::Tables,
        format!("Drop index {name}"),
        &DropIndexPage { cx, table, name, index, command },
    )
}

pub(in crate::data) async fn drop_index(cx: &Context) -> PageResult {
    let dropped = async {
        cx.confirmed(cx.required("index")?)?;
        alter(cx, Value::Null, "dropped").await
    };
    match dropped.await {
        Err(error) => Rendered::refused(drop_form(cx).await, error),
        done => done,
    }
}
