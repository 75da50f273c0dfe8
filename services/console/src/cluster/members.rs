//! The Regions page: the map and one row for each region; adding, removing and promoting.

use askama::Template;
use serde_json::json;
use tombolo_bodies::members::{
    AgreementBody, MemberBody, MembersBody, PromotionBody, TransferBody,
};
use tombolo_findings::{ClusterStatus, LinkFigures, RegionReport, RegionState};

use super::map::RegionMap;
use super::resources::ResourceFigures;
use super::status;
use super::tone::Tone;
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::error::Error;
use crate::view::{NavSection, PageResult, Rendered};
use crate::{format, url};

#[derive(Template)]
#[template(path = "cluster/members.html")]
struct RegionsPage<'a> {
    cx: &'a Context,
    status: &'a ClusterStatus,
    map: RegionMap<'a>,
    membership: MembersBody,
    command: ShellCommand,
}

#[derive(Template)]
#[template(path = "cluster/remove.html")]
struct RemoveMemberPage<'a> {
    cx: &'a Context,
    region: &'a str,
    is_silent: bool,
    command: ShellCommand,
}

#[derive(Template)]
#[template(path = "cluster/promote.html")]
struct PromotionPage<'a> {
    cx: &'a Context,
    agreement: AgreementBody,
    command: ShellCommand,
}

#[derive(Template)]
#[template(path = "cluster/command.html")]
struct CommandFragment {
    command: ShellCommand,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let status = &status::read(cx).await?;
    let map = RegionMap::new(status);
    let membership = cx.get("/v1/members").await?;
    let page = RegionsPage { cx, status, map, membership, command: add_command(cx) };
    Rendered::page(NavSection::Regions, "Regions", &page).map(Rendered::live)
}

impl RegionsPage<'_> {
    fn report(&self, region: &str) -> Option<&RegionReport> {
        self.status.reports.iter().find(|report| report.name == region)
    }

    fn state(&self, region: &str) -> Option<RegionState> {
        Some(RegionState::of(self.status, self.report(region)?))
    }
}

/// The command of a form, as it is filled in.
pub(super) fn command(cx: &Context) -> PageResult {
    let is_removal = cx.param("form") == Some("remove");
    let command = if is_removal { remove_command(cx)? } else { add_command(cx) };
    Rendered::fragment(&CommandFragment { command })
}

fn add_command(cx: &Context) -> ShellCommand {
    cx.command(&["members", "add"])
        .arg(cx.filled("region").map_or("REGION", str::trim))
        .arg(cx.filled("replication").map_or("HOST:PORT", str::trim))
}

fn remove_command(cx: &Context) -> Result<ShellCommand, Error> {
    let command = cx.command(&["members", "remove"]).arg(cx.required("region")?);
    Ok(if is_lost(cx) { command.flag("--lost") } else { command })
}

fn is_lost(cx: &Context) -> bool {
    cx.param("lost") == Some("true")
}

pub(super) async fn add(cx: &Context) -> PageResult {
    let attempt = async {
        let region = cx.required("region")?.trim();
        let body = json!({"region": region, "replication": cx.required("replication")?.trim()});
        let MemberBody { warnings, .. } =
            cx.send(AdminCall::new("POST", "/v1/members").json(&body)).await?.json()?;
        let warning = warnings.first().map(|warning| format!(" Warning: {warning}."));
        Rendered::done("members", format!("{region} is a member.{}", warning.unwrap_or_default()))
    };
    or_form(attempt.await, show(cx)).await
}

pub(super) async fn confirm_removal(cx: &Context) -> PageResult {
    let region = cx.required("region")?;
    let MembersBody { members, removed, agreement, .. } = cx.get("/v1/members").await?;
    let mut known = members.iter().map(|it| &it.region).chain(removed.iter().map(|it| &it.region));
    if !known.any(|name| name == region) {
        return Err(Error::Input(format!("“{region}” is not a member.")));
    }
    let is_silent = agreement.is_silent(region);
    let page = RemoveMemberPage { cx, region, is_silent, command: remove_command(cx)? };
    Rendered::page(NavSection::Regions, format!("Remove {region}"), &page)
}

pub(super) async fn remove(cx: &Context) -> PageResult {
    let attempt = async {
        let region = cx.required("region")?;
        cx.confirmed(region)?;
        let query = if is_lost(cx) { "?lost=true" } else { "" };
        let call = AdminCall::new("DELETE", format!("/v1/members/{}{query}", url::encode(region)));
        let reply = cx.send(call).await?;
        Ok(Rendered::done_with_warnings(
            "members",
            format!("{region} is removed."),
            &reply.warnings,
        ))
    };
    or_form(attempt.await, confirm_removal(cx)).await
}

pub(super) async fn confirm_promotion(cx: &Context) -> PageResult {
    let MembersBody { agreement, .. } = cx.get("/v1/members").await?;
    let page = PromotionPage { cx, agreement, command: cx.command(&["members", "promote"]) };
    Rendered::page(NavSection::Regions, format!("Promote {}", cx.region()), &page)
        .map(Rendered::live)
}

pub(super) async fn promote(cx: &Context) -> PageResult {
    let attempt = async {
        cx.confirmed(cx.region())?;
        let PromotionBody { without, .. } =
            cx.send(AdminCall::new("POST", "/v1/promotion")).await?.json()?;
        let notice = if without.is_empty() {
            "A majority is reachable, so no promotion is needed. Nothing was changed.".to_owned()
        } else {
            format!("A new majority was formed without {}.", format::list(&without))
        };
        Rendered::done("members", notice)
    };
    or_form(attempt.await, confirm_promotion(cx)).await
}

/// Shows the form of a failed action again, below the action's error.
async fn or_form(outcome: PageResult, form: impl Future<Output = PageResult>) -> PageResult {
    let Err(error) = outcome else { return outcome };
    Rendered::refused(form.await, error)
}

fn progress(transfer: &TransferBody) -> String {
    let TransferBody { donor, phase, done, total, left_ms } = transfer;
    let (work, noun) = match phase.as_str() {
        "replaying" => ("Applying the changes made during the copy", "change"),
        _ => ("Copying the state", "item"),
    };
    let amount = match total {
        Some(total) => format!("{} of {}", format::count(*done), format::counted(*total, noun)),
        None => format::counted(*done, noun),
    };
    let left = left_ms.map(|ms| format!(", about {} left", format::duration_ms(ms)));
    format!("{work} from {donor}: {amount}{}", left.unwrap_or_default())
}

fn role(agreement: &AgreementBody, region: &str) -> &'static str {
    if agreement.leader.as_deref() == Some(region) {
        "Coordinator"
    } else if agreement.voters.iter().any(|name| name == region) {
        "Voter"
    } else {
        "No vote"
    }
}
