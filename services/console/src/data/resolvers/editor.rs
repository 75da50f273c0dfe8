//! The editor of a function. It installs only what the operator has just rehearsed.
//!
//! The form carries a fingerprint of the rehearsal. If the name, the source, the table or the installed
//! version has changed since, the editor rehearses again and installs nothing.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use askama::Template;
use serde_json::json;
use tombolo_bodies::problem::ProblemBody;
use tombolo_bodies::resolvers::{RehearsalBody, ResolverBody};

use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::data::json::Json;
use crate::data::model::Table;
use crate::data::paging::{ROWS_MAX, with_filled};
use crate::data::rehearsal::RehearsedItemExt;
use crate::data::{Choice, choices, key};
use crate::error::Error;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

const MEDIA: &str = "text/javascript";
/// The calls that one rehearsal spends on skipping pages without contested items.
const CALLS: usize = 20;
/// The differing fields that an item lists.
const FIELDS: usize = 20;
/// The source of a new function.
const EXAMPLE: &str = "\
// The writes are [{value, deleted, region, written_at}], oldest first.
// Return the item's value, or undefined to keep the siblings.
function resolve(writes) {
  return writes.filter(w => !w.deleted).at(-1)?.value;
}
";

#[derive(Template)]
#[template(path = "data/resolver_form.html")]
struct ResolverEditor<'a> {
    cx: &'a Context,
    name: &'a str,
    source: String,
    /// The installed function of this name.
    installed: Option<ResolverBody>,
    /// The tables that can have a function.
    tables: Vec<String>,
    /// The table of the rehearsal; empty if there is none.
    table: String,
    rehearsal: Option<RehearsalBody<Json>>,
    /// True if an installation was put off, because the form differs from its rehearsal.
    is_outdated: bool,
    /// The line of a syntax error, from 1.
    line: Option<usize>,
}

impl<'a> ResolverEditor<'a> {
    async fn read(cx: &'a Context) -> Result<Self, Error> {
        let name = cx.param("name").unwrap_or_default().trim();
        let installed = super::all(cx).await?.into_iter().find(|it| it.name == name);
        let source = match (cx.param("source"), &installed) {
            // A browser sends every line break as CR LF.
            (Some(source), _) => source.replace("\r\n", "\n"),
            (None, Some(_)) => {
                cx.get::<ResolverBody>(&super::target(name)).await?.source.unwrap_or_default()
            }
            (None, None) => EXAMPLE.to_owned(),
        };
        let tables = Table::all(cx).await?.into_iter().filter(Table::takes_function);
        let tables: Vec<_> = tables.map(|table| table.body.name).collect();
        let first = installed.iter().flat_map(|it| &it.tables).chain(&tables).next();
        let table = cx.filled("table").or(first.map(String::as_str)).unwrap_or_default().to_owned();
        let rehearsal = None;
        let is_outdated = false;
        let line = None;
        Ok(Self { cx, name, source, installed, tables, table, rehearsal, is_outdated, line })
    }

    fn page(&self) -> PageResult {
        let title = match self.installed {
            Some(_) => format!("Function {}", self.name),
            None => "New function".to_owned(),
        };
        Rendered::page(NavSection::Resolvers, title, self)
    }

    fn fingerprint(&self) -> String {
        let mut hasher = DefaultHasher::new();
        let version = self.installed.as_ref().map(|it| it.version);
        (self.name, &self.source, &self.table, version).hash(&mut hasher);
        format!("{:x}", hasher.finish())
    }

    async fn rehearse(&self) -> Result<RehearsalBody<Json>, Error> {
        let mut page =
            RehearsalBody { items: Vec::new(), next: self.cx.filled("after").map(Into::into) };
        if self.table.is_empty() {
            return Ok(page);
        }
        let target = Table::target(&self.table) + "/rehearsal";
        let limit = ROWS_MAX.to_string();
        for _ in 0..CALLS {
            let after = page.next.as_deref().unwrap_or_default();
            let target = with_filled(&target, &[("limit", &limit), ("after", after)]);
            let call = AdminCall::new("POST", target).body(MEDIA, self.source.as_str());
            page = self.cx.send(call).await?.json()?;
            if !page.items.is_empty() || page.next.is_none() {
                break;
            }
        }
        Ok(page)
    }

    /// Installs the function, and moves the table to it if the form asks for that. Returns the notice.
    async fn install(&mut self) -> Result<String, Error> {
        let cx = self.cx;
        let name = self.cx.required("name")?.trim();
        let call = AdminCall::new("PUT", super::target(name)).body(MEDIA, self.source.as_str());
        let function: ResolverBody = cx.send(call).await?.json()?;
        let installed = format!("Version {} of {name} is installed", function.version);
        self.installed = Some(function);
        if cx.filled("move").is_none() {
            return Ok(installed + ".");
        }
        let table = &self.table;
        let body = json!({"resolver": "custom", "function": name});
        match cx.send(AdminCall::new("PATCH", Table::target(table)).json(&body)).await {
            Ok(_) => Ok(format!("{installed}, and table {table} uses it.")),
            Err(Error::Refused(problem)) => Err(Error::Refused(Box::new(ProblemBody {
                title: format!("{installed}, but the move of {table} failed").into(),
                ..*problem
            }))),
            Err(error) => Err(error),
        }
    }

    fn choices(&self) -> Vec<Choice> {
        choices(&self.tables, &self.table)
    }

    fn users(&self) -> &[String] {
        self.installed.as_ref().map_or(&[], |it| &it.tables)
    }

    fn can_move(&self) -> bool {
        !self.table.is_empty() && !self.users().contains(&self.table)
    }

    /// The tables that use the function, except the rehearsed one.
    fn other_users(&self) -> String {
        let others = self.users().iter().filter(|table| **table != self.table);
        format::list(&others.cloned().collect::<Vec<_>>())
    }

    fn summary(rehearsal: &RehearsalBody<Json>) -> String {
        let items = &rehearsal.items;
        let changing = items.iter().filter(|item| item.changes()).count();
        let failing = items.iter().filter(|item| item.error.is_some()).count();
        let contested = format::counted(items.len() as u64, "contested item");
        format!("{contested}: {changing} would change, {failing} would fail.")
    }

    /// The line of the syntax error, with its text.
    fn faulty_line(&self) -> Option<(usize, &str)> {
        let line = self.line?;
        Some((line, self.source.lines().nth(line.checked_sub(1)?).unwrap_or_default()))
    }

    fn install_command(&self) -> ShellCommand {
        self.cx.command(&["resolvers", "install"]).arg(self.name).arg("FILE")
    }

    fn move_command(&self) -> ShellCommand {
        self.cx.command(&["tables", "alter"]).arg(&self.table).option("--function", self.name)
    }
}

pub(in crate::data) async fn show(cx: &Context) -> PageResult {
    ResolverEditor::read(cx).await?.page()
}

/// Rehearses the form's source, or installs it after its rehearsal.
pub(in crate::data) async fn submit(cx: &Context) -> PageResult {
    let mut editor = ResolverEditor::read(cx).await?;
    let wants_install = cx.filled("install").is_some();
    let error = if wants_install && cx.param("rehearsed") == Some(&editor.fingerprint()) {
        match editor.install().await {
            Ok(notice) => return Rendered::done("resolvers", notice),
            Err(error) => error,
        }
    } else {
        match editor.rehearse().await {
            Ok(rehearsal) => {
                (editor.rehearsal, editor.is_outdated) = (Some(rehearsal), wants_install);
                return editor.page();
            }
            Err(error) => error,
        }
    };
    if let Error::Refused(problem) = &error {
        editor.line = problem.line.map(|line| line as usize);
    }
    Rendered::refused(editor.page(), error)
}
