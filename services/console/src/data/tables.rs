//! The Tables page, and the forms that create, change and drop a table.

mod form;
pub(super) mod indexes;

use std::time::Duration;

use askama::Template;
use tombolo_bodies::problem::ProblemBody;
use tombolo_bodies::tables::{IndexStatusBody, TableCountBody};

use self::form::TableForm;
use super::condition::{explained, if_match};
use super::model::index::{self, progress, shown_fields};
use super::model::{CountExt, Table, count_of, read_counts};
use super::paging::{self, Paged, Pager};
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::error::Error;
use crate::format;
use crate::notices::SuccessNotice;
use crate::view::{NavSection, PageResult, Rendered};

/// The tables that the list shows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Listed {
    All,
    /// The list shows only tables with a home, because no others can fail over.
    WithHome,
}

#[derive(Template)]
#[template(path = "data/tables.html")]
struct TablesPage<'a> {
    cx: &'a Context,
    is_filtered: bool,
    rows: Vec<(TableCountBody, Vec<IndexStatusBody>, Table)>,
    counted_at: Option<String>,
    pager: Pager,
}

#[derive(Template)]
#[template(path = "data/table_form.html")]
struct TableEditor<'a> {
    cx: &'a Context,
    /// The table to change; none for a new one.
    table: Option<Table>,
    form: TableForm,
    members: Vec<String>,
    indexes: Vec<IndexStatusBody>,
}

#[derive(Template)]
#[template(path = "data/table_drop.html")]
struct DropTablePage<'a> {
    cx: &'a Context,
    table: Table,
    count: TableCountBody,
    command: ShellCommand,
}

pub(super) async fn list(cx: &Context, listed: Listed) -> PageResult {
    let is_filtered = listed == Listed::WithHome;
    let section = if is_filtered { NavSection::Failover } else { NavSection::Tables };
    let mut tables = Table::all(cx).await?;
    tables.retain(|table| !is_filtered || table.home().is_some());
    let Paged { rows: tables, pager, refresh } =
        paging::slice(tables, cx.filled("cursor"), &section.path())?;
    let counts = read_counts(cx).await?;
    let mut rows = Vec::new();
    for table in tables {
        rows.push((count_of(&counts, &table.name), index::all(cx, &table).await?, table));
    }
    let page = TablesPage { cx, is_filtered, rows, counted_at: counts.counted_at, pager };
    Ok(Rendered::page(section, "Tables", &page)?.live_every(refresh))
}

pub(super) fn command(cx: &Context) -> ShellCommand {
    TableForm::submitted(cx).command(cx)
}

pub(super) async fn create_form(cx: &Context) -> PageResult {
    let form = TableForm::submitted(cx);
    let members = cx.members().await?;
    let editor = TableEditor { cx, table: None, form, members, indexes: Vec::new() };
    Rendered::page(NavSection::Tables, "New table", &editor)
}

pub(super) async fn create(cx: &Context) -> PageResult {
    let name = cx.required("name")?;
    let call = AdminCall::new("PUT", Table::target(name));
    match async { cx.send(call.json(&TableForm::submitted(cx).body()?)).await }.await {
        Ok(reply) if reply.status == 201 => {
            Rendered::done("tables", format!("Table {name} was created."))
        }
        Ok(_) => Rendered::done("tables", format!("Table {name} already has this definition.")),
        Err(Error::Refused(it)) if is_pending(&it) => Ok(pending(name, "created", &it)),
        Err(error) => Rendered::refused(create_form(cx).await, error),
    }
}

pub(super) async fn alter_form(cx: &Context) -> PageResult {
    let table = Table::requested(cx).await?;
    // A refused form keeps its input, unless the table has changed: then it shows the change.
    let is_current = cx.filled("version") == Some(&table.etag);
    let form = if is_current { TableForm::submitted(cx) } else { TableForm::of(&table)? };
    let title = format!("Table {}", table.name);
    let members = table.regions.clone();
    let indexes = index::all(cx, &table).await?;
    let editor = TableEditor { cx, table: Some(table), form, members, indexes };
    Ok(Rendered::page(NavSection::Tables, title, &editor)?.live_every(Duration::from_secs(1)))
}

pub(super) async fn alter(cx: &Context) -> PageResult {
    let name = cx.required("table")?;
    let call = if_match(AdminCall::new("PATCH", Table::target(name)), cx.required("version")?)?;
    match async { cx.send(call.json(&TableForm::submitted(cx).body()?)).await }.await {
        Ok(reply) => {
            let text = format!("Table {name} was changed.");
            Ok(Rendered::done_with_warnings("tables", text, &reply.warnings))
        }
        Err(Error::Refused(it)) if is_pending(&it) => Ok(pending(name, "changed", &it)),
        Err(error) => Rendered::refused(alter_form(cx).await, explained(error)),
    }
}

pub(super) async fn drop_form(cx: &Context) -> PageResult {
    let table = Table::requested(cx).await?;
    let count = count_of(&read_counts(cx).await?, &table.name);
    let command = cx.command(&["tables", "drop"]).arg(&table.name);
    let title = format!("Drop {}", table.name);
    Rendered::page(NavSection::Tables, title, &DropTablePage { cx, table, count, command })
        .map(Rendered::live)
}

pub(super) async fn drop_table(cx: &Context) -> PageResult {
    let name = cx.required("table")?;
    let dropped = async {
        cx.confirmed(name)?;
        cx.send(if_match(AdminCall::new("DELETE", Table::target(name)), cx.required("version")?)?)
            .await
    };
    match dropped.await {
        Ok(_) => Rendered::done("tables", format!("Table {name} was dropped.")),
        Err(Error::Refused(it)) if is_pending(&it) => Ok(pending(name, "dropped", &it)),
        Err(error) => Rendered::refused(drop_form(cx).await, explained(error)),
    }
}

/// Returns true if a change of a table is in effect, and only confirmations are missing.
fn is_pending(problem: &ProblemBody) -> bool {
    problem.code == "definition_pending" && problem.outcome == "applied_locally"
}

fn pending(name: &str, done: &str, problem: &ProblemBody) -> Rendered {
    let weakened = problem.warning.as_ref().map(|warning| format!(" Warning: {warning}."));
    let warning = format!(
        "The change is not yet confirmed by {}. A region that is away applies it when it returns.{}",
        format::list(problem.regions.as_deref().unwrap_or_default()),
        weakened.unwrap_or_default()
    );
    let notice =
        SuccessNotice { text: format!("Table {name} was {done}."), warning: Some(warning) };
    Rendered::Done { target: "tables".into(), notice }
}
