//! The Overview: the verdict, the alarms, four figures, the map and the risks.
//!
//! It shows what `tombolo status` prints, and an outage fits the first screen of a phone. The rest is folded away.

use askama::Template;
use tombolo_bodies::links::LinkState;
use tombolo_bodies::tables::CountsBody;
use tombolo_findings::{
    AlarmSummary, ClusterStatus, Finding, Health, ImpactLevel, RemedyAction, Severity, Survey,
    Verdict,
};

use super::map::RegionMap;
use super::tone::Tone;
use super::{alarms, remedies, status};
use crate::context::Context;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

/// The page lists this many risks and this many notices, and counts the rest.
const RISKS_LISTED: usize = 20;

#[derive(Template)]
#[template(path = "cluster/overview.html")]
struct OverviewPage<'a> {
    cx: &'a Context,
    status: &'a ClusterStatus,
    verdict: Verdict,
    alarms: Vec<Finding>,
    /// The spaces of which only the copies' states are known.
    unexamined: Vec<String>,
    counts: CountsBody,
    map: RegionMap<'a>,
    lists: [FoldedList; 2],
}

/// The risks or the notices.
struct FoldedList {
    noun: &'static str,
    /// The words that follow their number.
    meaning: &'static str,
    findings: Vec<Finding>,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let (mut status, tables) = alarms::reports(cx).await?;
    status::add_settings(cx, &mut status).await?;
    let status = &status;
    let counts = cx.get("/v1/counts").await?;
    let others = alarms::other_spaces(cx, status);
    let Survey { alarms, risks } = Survey::new(status, &tables, &others);
    let alarms = tombolo_findings::by_cause(alarms);
    let verdict = Verdict::new(status, &tables, &others, &alarms);
    let (notices, risks) = risks.into_iter().partition(|it| it.severity == Severity::Notice);
    let lists = [
        FoldedList { noun: "risk", meaning: "that would hurt in an outage", findings: risks },
        FoldedList { noun: "notice", meaning: "on tables away from home", findings: notices },
    ];
    let names = status.other_spaces().map(|space| space.name.clone());
    let unexamined = names.filter(|name| others.iter().all(|other| other.name != *name)).collect();
    let map = RegionMap::new(status);
    let page = OverviewPage { cx, status, verdict, alarms, unexamined, counts, map, lists };
    Rendered::page(NavSection::Overview, "Overview", &page).map(Rendered::live)
}

impl OverviewPage<'_> {
    fn is_every_link_up(&self) -> bool {
        self.status.links().all(|(_, link)| link.state() == LinkState::Up)
    }

    /// The time since `alarm` began, by this region's clock.
    fn lasted(&self, alarm: &Finding) -> Option<String> {
        let time = self.status.reports.first()?.current()?.age(alarm.since.as_deref()?)?;
        Some(format::duration_ms(time.as_millis().try_into().ok()?))
    }

    /// `None` until every table is counted.
    fn open_conflicts(&self) -> Option<String> {
        self.counts.tables.iter().map(|it| it.open_conflicts).sum::<Option<_>>().map(format::count)
    }

    /// A region without a report may be the one that takes the backups.
    fn newest_backup(&self) -> String {
        match self.status.current().filter_map(|(_, region)| region.backup_age()).min() {
            Some(age) => format!("{} ago", format::period(age)),
            None if self.unreported().is_empty() => "none".to_owned(),
            None => "none known".to_owned(),
        }
    }

    /// The regions whose faults would go unseen.
    fn unreported(&self) -> String {
        let missing = self.status.reports.iter().filter(|report| report.missing.is_some());
        format::list(&missing.map(|report| report.name.clone()).collect::<Vec<_>>())
    }
}

impl FoldedList {
    fn counted(&self) -> String {
        format::counted(self.findings.len() as u64, self.noun)
    }
}
