//! Settles reviewed conflicts one by one, each on the version that its review showed.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;

use super::action::SettlementKind;
use super::{ConflictFilter, Omission, Selected};
use crate::backend::AdminCall;
use crate::context::Context;
use crate::data::condition::{explained, if_match};
use crate::data::key;
use crate::error::Error;
use crate::format;
use crate::url::{encode, with_query};
use crate::view::{NavSection, PageResult, Rendered};

#[derive(Template)]
#[template(path = "data/conflict_report.html")]
struct SettlementReport {
    summary: String,
    omissions: Vec<Omission>,
    back: String,
}

#[derive(Default)]
struct Settlements {
    /// Maps each reviewed table, key and version to the version that this batch last wrote.
    versions: BTreeMap<[String; 3], String>,
    /// Tables that did not answer. Each further call would wait as long again.
    unavailable: BTreeSet<String>,
}

pub(in crate::data) async fn run(cx: &Context) -> PageResult {
    let action = SettlementKind::requested(cx)?;
    let mut batch = Settlements::default();
    let mut settled = 0;
    let mut omissions = Vec::new();
    for selected in Selected::all(cx)? {
        match batch.settle(cx, action, &selected).await {
            Ok(()) => settled += 1,
            Err(error) => {
                let caution =
                    error.caution().map(|caution| format!(" — {caution}")).unwrap_or_default();
                omissions.push(Omission { selected, reason: format!("{error}{caution}") });
            }
        }
    }
    let summary = format!("{} {}.", format::counted(settled, "conflict"), action.past());
    let back = ConflictFilter::of(cx).link("conflicts");
    if omissions.is_empty() {
        return Rendered::done(back, summary);
    }
    Rendered::page(
        NavSection::Conflicts,
        "Conflicts",
        &SettlementReport { summary, omissions, back },
    )
}

impl Settlements {
    async fn settle(
        &mut self,
        cx: &Context,
        action: SettlementKind,
        selected: &Selected,
    ) -> Result<(), Error> {
        let Selected { id, table, key, version } = selected;
        if self.unavailable.contains(table) {
            return Err(Error::Input("Not tried, because the table is unavailable.".to_owned()));
        }
        let reviewed = [table, key, version].map(String::clone);
        let path = format!("/v1/conflicts/{}/{}", encode(id), action.name());
        let call = AdminCall::new("POST", with_query(&path, &[("table", table), ("key", key)]));
        match cx.send(if_match(call, self.versions.get(&reviewed).unwrap_or(version))?).await {
            Ok(reply) => {
                self.versions.extend(reply.etag.map(|etag| (reviewed, etag)));
                Ok(())
            }
            Err(error) => {
                if matches!(error.status(), 503 | 504) {
                    self.unavailable.insert(table.clone());
                }
                Err(explained(error))
            }
        }
    }
}
