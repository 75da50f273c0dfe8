//! A remedy has a button, which leads to a page that repeats its label and its cost.
//!
//! The pages of a move, a removal and a promotion say both by themselves. Any other page gets the label in its link,
//! and looks the remedy up. It never shows the link's own words.

use tombolo_findings::{Remedy, RemedyAction, Survey};

use super::{alarms, status};
use crate::context::Context;
use crate::data::key;
use crate::url::with_query;

/// The remedies that share one cost.
pub(super) struct Offer<'a> {
    pub(super) remedies: Vec<&'a Remedy>,
    pub(super) cost: &'a str,
}

/// Joins neighbours with equal costs, so that a page states each cost once.
pub(super) fn by_cost<'a>(remedies: impl Iterator<Item = &'a Remedy>) -> Vec<Offer<'a>> {
    let remedies: Vec<_> = remedies.collect();
    let alike = remedies.chunk_by(|one, other| one.cost == other.cost);
    alike.map(|alike| Offer { remedies: alike.to_vec(), cost: &alike[0].cost }).collect()
}

/// The other space in whose console `remedy` is taken, if any.
pub(super) fn other_space<'a>(cx: &Context, remedy: &'a Remedy) -> Option<&'a str> {
    let space = remedy.command.space();
    (space != cx.space() && !matches!(remedy.action, RemedyAction::AddWitness)).then_some(space)
}

/// The link to the page of `remedy`, if it has one and the viewer may take it.
pub(super) fn page(cx: &Context, remedy: &Remedy) -> Option<String> {
    let repeating = |link: &str| with_query(link, &[("remedy", &remedy.label)]);
    let link = match &remedy.action {
        RemedyAction::FailOver { table, to, kind } if cx.may_move_home(table) => {
            with_query("failover", &[("table", table), ("to", to), ("kind", kind)])
        }
        RemedyAction::Promote if cx.may_operate() => "members/promote".into(),
        RemedyAction::Remove { member } if cx.may_administer_all_spaces() => {
            with_query("members/remove", &[("region", member)])
        }
        RemedyAction::FailOverAll if cx.may_operate() => repeating("failover"),
        RemedyAction::Alter { table } if cx.may_alter(table) => {
            repeating(&with_query("tables/edit", &[("table", table)]))
        }
        RemedyAction::Increment { table, key } | RemedyAction::Correct { table, key }
            if cx.may_read(table, key) =>
        {
            repeating(&key::link(table, key))
        }
        RemedyAction::Install { function, table } if cx.may_administer_cluster() => {
            repeating(&with_query("resolvers/edit", &[("name", function), ("table", table)]))
        }
        _ => return None,
    };
    cx.is_writable().then_some(link)
}

/// The id of the button with which `at` resumes its link to `peer`.
pub(super) fn resume_id(cx: &Context, at: &str, peer: &str) -> String {
    match cx.region() {
        own if own == at => format!("resume-{peer}"),
        own if own == peer => format!("resume-{at}"),
        _ => format!("resume-{at}_{peer}"),
    }
}

/// The remedy whose button has led to this page, while it is still advised.
pub(crate) async fn followed(cx: &Context) -> Option<Remedy> {
    let label = cx.filled("remedy").filter(|_| cx.may_monitor())?;
    let (mut status, tables) = alarms::reports(cx).await.ok()?;
    status::add_settings(cx, &mut status).await.ok()?;
    let Survey { alarms, risks } = Survey::new(&status, &tables, &[]);
    let remedies = alarms.into_iter().chain(risks).flat_map(|finding| finding.remedies);
    let table = cx.filled("table");
    // Items of two tables can have one key, and so their remedies have one label.
    remedies.filter(|remedy| remedy.label == label).find(|remedy| match &remedy.action {
        RemedyAction::Increment { table: own, .. } | RemedyAction::Correct { table: own, .. } => {
            table == Some(own)
        }
        _ => true,
    })
}
