//! The Compare page: digests, verification on request, and the repairs of past comparisons.

pub(super) mod digests;

use std::time::Duration;

use askama::Template;
use tombolo_bodies::convergence::{
    ComparedRegionBody, PastVerificationBody, VerificationBody, VerificationsBody,
};

use super::model::Table;
use super::paging::{self, Paged};
use super::{Choice, choices};
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

const VERIFICATIONS: &str = "/v1/verifications";
/// A longer verification goes on, and its result appears in the list.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(1_000);

struct PastComparison {
    /// The region that compared.
    by: String,
    past: PastVerificationBody,
}

#[derive(Template)]
#[template(path = "data/convergence.html")]
struct ConvergencePage<'a> {
    cx: &'a Context,
    tables: Vec<Choice>,
    compares_at_once: bool,
    is_running: bool,
    page: Paged<PastComparison>,
    /// The peers whose logs are missing or old, each with the reason.
    faults: Vec<(String, String)>,
    command: ShellCommand,
}

#[derive(Template)]
#[template(path = "data/verified.html")]
struct Verified {
    regions: Vec<ComparedRegionBody>,
}

fn comparisons_by(region: &str, log: VerificationsBody) -> impl Iterator<Item = PastComparison> {
    log.verifications.into_iter().map(|past| PastComparison { by: region.to_owned(), past })
}

/// The tone and the text of a comparison's badge.
fn verdict(comparison: &ComparedRegionBody) -> (&'static str, &'static str) {
    match comparison {
        ComparedRegionBody { unrepaired_items: 1.., .. } => ("bad", "Still different"),
        ComparedRegionBody { identical: true, .. } => ("ok", "Identical"),
        ComparedRegionBody { repaired_items: 1.., in_flight_items: 0, reason: None, .. } => {
            ("warn", "Repaired")
        }
        _ => ("warn", "Incomplete"),
    }
}

fn findings(comparison: &ComparedRegionBody) -> String {
    let further = [
        (comparison.repaired_items, "repaired"),
        (comparison.unrepaired_items, "not repaired"),
        (comparison.in_flight_items, "written too often to compare"),
    ];
    let further = further.into_iter().filter(|(count, _)| *count > 0);
    let mut parts = vec![format::counted(comparison.compared_items, "item") + " compared"];
    parts.extend(further.map(|(count, words)| format!("{} {words}", format::count(count))));
    parts.extend(comparison.reason.clone());
    parts.join("; ")
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let own: VerificationsBody = cx.get(VERIFICATIONS).await?;
    let is_running = own.running;
    let mut all = comparisons_by(cx.region(), own).collect::<Vec<_>>();
    let mut faults = Vec::new();
    for peer in cx.members().await?.into_iter().filter(|member| member != cx.region()) {
        let cached = cx.cached::<VerificationsBody>(&peer, VERIFICATIONS);
        all.extend(cached.value.into_iter().flat_map(|log| comparisons_by(&peer, log)));
        faults.extend(cached.fault.map(|fault| (peer, fault)));
    }
    all.sort_by(|left, right| right.past.at.cmp(&left.past.at));
    let page = paging::slice(all, cx.filled("cursor"), "convergence")?;
    let names = Table::names(cx).await?;
    let tables = choices(names, cx.param("table").unwrap_or_default());
    let compares_at_once = digests::are_cheap(cx).await?;
    let mut command = cx.command(&["verify"]);
    if cx.is_default_of_several().await {
        command = command.option("--space", cx.space());
    }
    let overview =
        ConvergencePage { cx, tables, compares_at_once, is_running, page, faults, command };
    Rendered::page(NavSection::Compare, "Compare", &overview).map(Rendered::live)
}

/// Verifies with every peer, and answers when that is done.
pub(super) async fn verify(cx: &Context) -> PageResult {
    let reply = cx.send(AdminCall::new("POST", "/v1/verify").timeout(VERIFY_TIMEOUT)).await?;
    let VerificationBody { regions } = reply.json()?;
    Rendered::fragment(&Verified { regions })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repair_does_not_hide_the_rest() {
        let mut comparison = ComparedRegionBody {
            compared_items: 9,
            repaired_items: 2,
            ..ComparedRegionBody::default()
        };
        assert_eq!(verdict(&comparison).1, "Repaired");
        comparison.reason = Some("timeout".to_owned());
        assert_eq!(verdict(&comparison).1, "Incomplete");
        comparison.unrepaired_items = 1;
        assert_eq!(verdict(&comparison).1, "Still different");
        assert_eq!(findings(&comparison), "9 items compared; 2 repaired; 1 not repaired; timeout");
    }
}
