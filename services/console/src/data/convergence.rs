//! The Convergence page: digests, verification on request, and the repairs of past comparisons.

pub(super) mod digests;

use std::time::Duration;

use askama::Template;
use serde::Deserialize;

use super::choice::{Choice, choices};
use super::model::Table;
use super::paging::{self, Paged};
use crate::backend::AdminCall;
use crate::command::Command;
use crate::context::Context;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

const VERIFICATIONS: &str = "/v1/verifications";
/// A longer verification goes on, and its result appears in the list.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(1_000);

#[derive(Deserialize)]
struct Log {
    running: bool,
    verifications: Vec<Comparison>,
}

/// The result of comparing with one region.
#[derive(Default, Deserialize)]
struct Comparison {
    /// The region that compared.
    #[serde(skip)]
    by: String,
    /// The time, which only the log has.
    #[serde(default)]
    at: String,
    region: String,
    identical: bool,
    compared_items: u64,
    repaired_items: u64,
    unrepaired_items: u64,
    in_flight_items: u64,
    reason: Option<String>,
}

#[derive(Template)]
#[template(path = "data/convergence.html")]
struct Overview<'a> {
    cx: &'a Context,
    tables: Vec<Choice>,
    compares_at_once: bool,
    is_running: bool,
    page: Paged<Comparison>,
    /// The peers whose logs are missing or old, each with the reason.
    faults: Vec<(String, String)>,
    command: Command,
}

#[derive(Deserialize, Template)]
#[template(path = "data/verified.html")]
struct Verified {
    regions: Vec<Comparison>,
}

impl Log {
    fn of(self, region: &str) -> impl Iterator<Item = Comparison> {
        self.verifications.into_iter().map(|entry| Comparison { by: region.to_owned(), ..entry })
    }
}

impl Comparison {
    /// The tone and the text of its badge.
    fn verdict(&self) -> (&'static str, &'static str) {
        match self {
            Self { unrepaired_items: 1.., .. } => ("bad", "Still different"),
            Self { identical: true, .. } => ("ok", "Identical"),
            Self { repaired_items: 1.., in_flight_items: 0, reason: None, .. } => {
                ("warn", "Repaired")
            }
            _ => ("warn", "Incomplete"),
        }
    }

    fn findings(&self) -> String {
        let further = [
            (self.repaired_items, "repaired"),
            (self.unrepaired_items, "not repaired"),
            (self.in_flight_items, "written too often to compare"),
        ];
        let further = further.into_iter().filter(|(count, _)| *count > 0);
        let mut parts = vec![format::counted(self.compared_items, "item") + " compared"];
        parts.extend(further.map(|(count, words)| format!("{} {words}", format::count(count))));
        parts.extend(self.reason.clone());
        parts.join("; ")
    }
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let own: Log = cx.get(VERIFICATIONS).await?;
    let is_running = own.running;
    let mut all = own.of(cx.region()).collect::<Vec<_>>();
    let mut faults = Vec::new();
    for peer in cx.members().await?.into_iter().filter(|member| member != cx.region()) {
        let cached = cx.cached::<Log>(&peer, VERIFICATIONS);
        all.extend(cached.value.into_iter().flat_map(|log| log.of(&peer)));
        faults.extend(cached.fault.map(|fault| (peer, fault)));
    }
    all.sort_by(|left, right| right.at.cmp(&left.at));
    let page = paging::slice(all, cx.filled("cursor"), "convergence")?;
    let names = Table::all(cx).await?.into_iter().map(|table| table.name);
    let tables = choices(names, cx.param("table").unwrap_or_default());
    let compares_at_once = digests::are_cheap(cx).await?;
    let command = cx.command(&["verify"]);
    let overview = Overview { cx, tables, compares_at_once, is_running, page, faults, command };
    Rendered::page(NavSection::Convergence, "Convergence", &overview).map(Rendered::live)
}

/// Verifies with every peer, and answers when that is done.
pub(super) async fn verify(cx: &Context) -> PageResult {
    let reply = cx.send(AdminCall::new("POST", "/v1/verify").timeout(VERIFY_TIMEOUT)).await?;
    Rendered::fragment(&reply.json::<Verified>()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repair_does_not_hide_the_rest() {
        let mut comparison =
            Comparison { compared_items: 9, repaired_items: 2, ..Comparison::default() };
        assert_eq!(comparison.verdict().1, "Repaired");
        comparison.reason = Some("timeout".to_owned());
        assert_eq!(comparison.verdict().1, "Incomplete");
        comparison.unrepaired_items = 1;
        assert_eq!(comparison.verdict().1, "Still different");
        assert_eq!(comparison.findings(), "9 items compared; 2 repaired; 1 not repaired; timeout");
    }
}
