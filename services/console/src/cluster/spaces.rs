//! The page Spaces shows which data lies where.
//!
//! Each space's tables load apart, so the page waits for no other region. They are never cached.

use std::time::Duration;

use askama::Template;
use tombolo_bodies::spaces::{DEFAULT_SPACE, SpaceBody, SpaceHereBody, SpacesBody};
use tombolo_bodies::tables::{CountsBody, TableCountBody};
use tombolo_findings::ClusterStatus;
use tombolo_replication::space::SpaceName;

use super::status;
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::error::Error;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

/// A space shows this many of its largest tables, and counts the rest.
const TABLES_LISTED: usize = 8;
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Template)]
#[template(path = "spaces/list.html")]
struct SpacesPage<'a> {
    cx: &'a Context,
    spaces: Vec<SpaceBody>,
    regions: Vec<String>,
    /// The regions' own reports, if the viewer may see them.
    status: Option<ClusterStatus>,
}

/// One region's part in one space.
struct Placement {
    tone: &'static str,
    label: String,
    detail: String,
}

#[derive(Template)]
#[template(path = "spaces/tables.html")]
struct SpaceTables<'a> {
    cx: &'a Context,
    space: &'a str,
    is_counting: bool,
    /// The tables, largest first, or the reason why they are unknown.
    tables: Result<Vec<TableCountBody>, Error>,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let SpacesBody { mut spaces } = cx.get("/v1/spaces").await?;
    let mut regions = Vec::new();
    for space in &spaces {
        for region in space.copies.iter().map(|copy| &copy.region).chain(&space.witness) {
            if !regions.contains(region) {
                regions.push(region.clone());
            }
        }
    }
    let status = if cx.may_see_cluster() { Some(status::read(cx).await?) } else { None };
    if let Some(status) = &status {
        for space in spaces.iter_mut().filter(|space| space.id.is_some()) {
            space.judge_copies(|space, region| {
                status.is_lost(region)
                    || status.part(space, region).is_some_and(SpaceHereBody::has_failed)
            });
        }
    }
    let page = SpacesPage { cx, spaces, regions, status };
    Rendered::page(NavSection::Spaces, "Spaces", &page).map(Rendered::live)
}

pub(super) async fn tables(cx: &Context) -> PageResult {
    let space = cx.required("space")?;
    space.parse::<SpaceName>().map_err(|error| Error::Input(error.to_string()))?;
    let prefix = if space == cx.space() { String::new() } else { format!("/spaces/{space}") };
    let reply = cx.send(AdminCall::get(prefix + "/v1/counts").timeout(TIMEOUT)).await;
    let counts = reply.and_then(|reply| reply.json::<CountsBody>());
    let is_counting = counts.as_ref().is_ok_and(|counts| counts.counting);
    let tables = counts.map(|CountsBody { mut tables, .. }| {
        tables.sort_by_key(|table| std::cmp::Reverse(table.bytes));
        tables
    });
    Rendered::fragment(&SpaceTables { cx, space, is_counting, tables })
}

impl SpacesPage<'_> {
    fn placement(&self, space: &SpaceBody, region: &str) -> Option<Placement> {
        let role = match space.copy(region) {
            Some(copy) => &copy.state,
            None if space.witness.as_deref() == Some(region) && !space.is_dropped() => "witness",
            None => return None,
        };
        let status = self.status.as_ref();
        let report = status.and_then(|status| status.reports.iter().find(|it| it.name == region));
        let own = (region == self.cx.region()).then_some(&space.here);
        let part = own.or_else(|| status?.part(space, region));
        let holder = match part {
            Some(part) => part.holder.as_ref(),
            None if space.name == self.cx.space() => {
                report.and_then(|report| Some(&report.current()?.database_nodes().first()?.name))
            }
            None => None,
        };
        let held = holder.map(|node| format!("node {node}")).unwrap_or_default();
        let is_silent = report.is_some_and(|report| report.missing.is_some() && !report.is_awaited);
        let (tone, detail) = match (role, part.and_then(|part| part.status.as_deref())) {
            ("lost", _) => ("bad", "never erased".to_owned()),
            _ if is_silent => ("bad", "no answer".to_owned()),
            (_, Some("failed")) => {
                let cause = part.and_then(|part| part.error.as_deref()).unwrap_or("see its log");
                ("bad", format!("failed: {cause}"))
            }
            (_, Some("starting")) => ("warn", "starting".to_owned()),
            ("member", _) => ("ok", held),
            ("witness", _) => ("idle", held),
            _ => ("warn", held),
        };
        Some(Placement { tone, label: role.to_owned(), detail })
    }

    /// Returns true if nothing of `space` may pass through this region.
    fn is_refused(&self, space: &SpaceBody) -> bool {
        space.outside == "refuse" && !self.cx.serves(space)
    }

    fn creation(&self) -> ShellCommand {
        let regions = self.regions[self.regions.len().saturating_sub(2)..].join(",");
        self.cx.command(&["spaces", "create"]).arg("NAME").option("--regions", regions)
    }
}

fn figure(number: Option<u64>, shown: fn(u64) -> String) -> String {
    number.map_or("counting".to_owned(), shown)
}

fn items(table: &TableCountBody) -> String {
    figure(table.items, format::count)
}

fn size(table: &TableCountBody) -> String {
    figure(table.bytes, format::bytes)
}

fn total(tables: &[TableCountBody]) -> String {
    if tables.is_empty() {
        return "No tables yet".to_owned();
    }
    let bytes = figure(tables.iter().map(|table| table.bytes).sum(), format::bytes);
    format!("{} · {bytes}", format::counted(tables.len() as u64, "table"))
}
