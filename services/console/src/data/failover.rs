//! The failover of a table: the moves of its home, and the writes that a move leaves in the old home.

use std::time::Duration;

use askama::Template;
use serde_json::{Value, json};
use tombolo_bodies::homes::{HomeBody, StrandedWriteBody};
use tombolo_bodies::links::{LinkBody, LinksBody};
use tombolo_bodies::region::RegionBody;
use tombolo_bodies::tables::TableBody;
use tombolo_findings::Remedy;

use super::json::Json;
use super::model::Table;
use super::paging::{self, Paged, with_filled};
use super::tables::{self, Listed};
use super::{Choice, choices, key};
use crate::backend::AdminCall;
use crate::cluster::status;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::error::Error;
use crate::format;
use crate::url::with_query;
use crate::view::{NavSection, PageResult, Rendered};

const MOVE_TIMEOUT: Duration = Duration::from_secs(90);

/// A move of a table's home.
#[derive(Clone, Copy)]
struct Move<'a> {
    to: &'a str,
    /// `planned`, `unplanned` or `forced`.
    kind: &'static str,
}

/// What this region knows of the health of all regions.
struct RegionStates {
    links: Vec<LinkBody>,
    /// This region's own impairment.
    own: Option<String>,
}

#[derive(Template)]
#[template(path = "data/failover.html")]
struct Planner<'a> {
    cx: &'a Context,
    table: &'a Table,
    links: RegionStates,
    regions: Vec<Choice>,
    kind: &'a str,
    /// The move, if the page previews one.
    remedy: Option<Remedy>,
    /// The URL of the stranded writes or the preview.
    report: String,
}

#[derive(Template)]
#[template(path = "data/stranded.html")]
struct Stranded<'a> {
    cx: &'a Context,
    table: &'a str,
    /// The move, if this is its preview.
    plan: Option<Move<'a>>,
    /// The label of that move.
    label: String,
    report: HomeBody,
    links: RegionStates,
    total: String,
    page: Paged<StrandedWriteBody>,
}

impl<'a> Move<'a> {
    fn requested(cx: &'a Context) -> Result<Option<Self>, Error> {
        let asked = cx.filled("kind").unwrap_or("planned");
        let kind = ["planned", "unplanned", "forced"].into_iter().find(|kind| *kind == asked);
        let kind = kind.ok_or_else(|| {
            Error::Input("The kind must be planned, unplanned or forced.".to_owned())
        })?;
        Ok(cx.filled("to").map(|to| Self { to, kind }))
    }

    /// The move with the label and the cost that an alarm gives it.
    async fn remedy(self, cx: &Context, table: &TableBody) -> Result<Remedy, Error> {
        Ok(Remedy::fail_over(&status::read(cx).await?, table, self.to, self.kind))
    }

    fn is_planned(&self) -> bool {
        self.kind == "planned"
    }

    fn body(&self) -> Value {
        let kind = if self.is_planned() { "planned" } else { "unplanned" };
        json!({"region": self.to, "kind": kind, "force": self.kind == "forced"})
    }

    fn command(&self, cx: &Context, table: &str) -> ShellCommand {
        let command = cx.command(&["failover"]).arg(table).option("--to", self.to);
        match self.kind {
            "unplanned" => command.flag("--unplanned"),
            "forced" => command.flag("--force"),
            _ => command,
        }
    }
}

impl RegionStates {
    /// Returns true if this region reaches both regions. It has no link to itself.
    fn reach(&self, home: &str, to: &str) -> bool {
        self.links.iter().all(|link| link.state == "up" || (link.peer != home && link.peer != to))
    }

    /// The kinds of move that fit the state of `home`, the likeliest first.
    fn kinds(&self, home: &str) -> &'static [&'static str] {
        let is_cut = |link: &LinkBody| !matches!(link.state.as_str(), "up" | "lagging");
        let to_home = self.links.iter().find(|link| link.peer == home);
        if to_home.map_or_else(|| self.links.iter().all(is_cut), is_cut) {
            &["unplanned", "forced"]
        } else if to_home.map_or(&self.own, |link| &link.impairment).is_some() {
            &["unplanned", "planned", "forced"]
        } else {
            &["planned", "forced"]
        }
    }

    /// The impairment of the home of `table`, or the state of the link to it unless that is up.
    fn trouble(&self, table: &Table) -> Option<String> {
        let trouble = match self.links.iter().find(|link| Some(link.peer.as_str()) == table.home())
        {
            Some(LinkBody { impairment: None, state, .. }) if state != "up" => {
                Some(format!("link {state}"))
            }
            Some(link) => link.impairment.clone(),
            None => self.own.clone(),
        };
        trouble.map(|trouble| trouble.replace('_', " "))
    }
}

impl Planner<'_> {
    fn offers(&self, kind: &str) -> bool {
        kind == self.kind || self.links.kinds(self.table.home().unwrap_or_default()).contains(&kind)
    }
}

impl Stranded<'_> {
    /// The reason why the list may be incomplete, as a sentence.
    fn gap(&self) -> Option<String> {
        let note = self.report.note.as_deref()?;
        Some(match note.strip_suffix(" is unreachable, so its unreplicated writes are unknown") {
            Some(region) => format!("{region} may hold further writes."),
            None => format!("There may be further writes: {note}."),
        })
    }
}

pub(super) async fn show(cx: &Context) -> PageResult {
    if cx.filled("table").is_none() {
        return tables::list(cx, Listed::WithHome).await;
    }
    let RegionBody { impairment, .. } = cx.get("/v1/region").await?;
    let LinksBody { links } = cx.get("/v1/links").await?;
    let links = RegionStates { links, own: impairment };
    let table = &Table::requested(cx).await?;
    let plan = Move::requested(cx)?;
    let plan = plan.filter(|_| cx.may_move_home(&table.name));
    let no_home =
        || Error::Input(format!("Table {} has no home, so it needs no failover.", table.name));
    let home = table.home().ok_or_else(no_home)?;
    // The home comes last. A forced move to it ends a stuck takeover, or deposes absent followers.
    let others = table.regions.iter().map(String::as_str).filter(|region| *region != home);
    let suggested = if cx.region() == home { "" } else { cx.region() };
    let suggested =
        table.away_from().filter(|_| links.trouble(table).is_none()).unwrap_or(suggested);
    let regions = choices(others.chain([home]), plan.map_or(suggested, |plan| plan.to));
    let kind = plan.map_or(links.kinds(home)[0], |plan| plan.kind);
    let cursor = cx.param("cursor").unwrap_or_default();
    let report = with_filled(&link("failover/stranded", &table.name, plan), &[("cursor", cursor)]);
    let remedy = match plan {
        Some(plan) => Some(plan.remedy(cx, table).await?),
        None => None,
    };
    let title = remedy.as_ref().map(|remedy| remedy.label.clone());
    let title = title.unwrap_or_else(|| format!("Failover of {}", table.name));
    let planner = Planner { cx, table, links, regions, kind, remedy, report };
    Rendered::page(NavSection::Failover, title, &planner).map(Rendered::live)
}

/// The writes that past moves stranded, or the dry run of a move. Both read the journal.
pub(super) async fn stranded(cx: &Context) -> PageResult {
    let table = cx.required("table")?;
    let plan = Move::requested(cx)?;
    let call = match plan {
        Some(plan) => {
            let mut body = plan.body();
            body["dry_run"] = true.into();
            AdminCall::new("POST", target(table)).json(&body)
        }
        None => AdminCall::get(target(table)),
    };
    let mut report: HomeBody = cx.send(call).await?.json()?;
    let writes = std::mem::take(&mut report.stranded);
    let total = format::counted(writes.len() as u64, "write");
    let page = paging::slice(writes, cx.filled("cursor"), &link("failover", table, plan))?;
    let LinksBody { links } = cx.get("/v1/links").await?;
    let links = RegionStates { links, own: None };
    let label = match plan {
        Some(plan) => plan.remedy(cx, &Table::requested(cx).await?.body).await?.label,
        None => String::new(),
    };
    Rendered::fragment(&Stranded { cx, table, plan, label, report, links, total, page })
}

pub(super) async fn run(cx: &Context) -> PageResult {
    match move_home(cx).await {
        Err(error) => Rendered::refused(show(cx).await, error),
        done => done,
    }
}

async fn move_home(cx: &Context) -> PageResult {
    let table = Table::requested(cx).await?;
    let TableBody { name, epoch, .. } = &table.body;
    let plan =
        Move::requested(cx)?.ok_or_else(|| Error::Input("Choose the new home.".to_owned()))?;
    cx.confirmed(name)?;
    if cx.required("epoch")? != epoch.unwrap_or_default().to_string() {
        return Err(Error::Input(
            "The home has moved since the preview. Nothing was changed.".to_owned(),
        ));
    }
    let call = AdminCall::new("POST", target(name)).json(&plan.body()).timeout(MOVE_TIMEOUT);
    let HomeBody { home, deposed, .. } = cx.send(call).await?.json()?;
    let notice = if table.home() == Some(&home) && !deposed.is_empty() {
        format!("Writes to {name} no longer wait for {}.", format::list(&deposed))
    } else {
        format!("The home of {name} is now {home}.")
    };
    Rendered::done(link("failover", name, None), notice)
}

fn target(table: &str) -> String {
    Table::target(table) + "/home"
}

fn link(path: &str, table: &str, plan: Option<Move<'_>>) -> String {
    match plan {
        Some(Move { to, kind }) => {
            with_query(path, &[("table", table), ("to", to), ("kind", kind)])
        }
        None => with_query(path, &[("table", table)]),
    }
}
