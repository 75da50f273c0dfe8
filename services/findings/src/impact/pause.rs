//! The tables that a pause would stop, judged from both ends of the link.

use tombolo_bodies::links::LinkBody;
use tombolo_bodies::tables::TableBody;

use super::{ImpactLevel, Reachability};
use crate::status::ClusterStatus;

/// The effect that a pause would have.
#[derive(Debug)]
pub struct PauseImpact<'a> {
    /// Each region in which tables would stop, with those tables.
    pub stopped: Vec<(&'a str, Vec<&'a str>)>,
    /// True if a third region connects the two ends.
    pub is_relayed: bool,
}

impl<'a> PauseImpact<'a> {
    /// Judges a pause of the link between two regions.
    pub fn new(status: &ClusterStatus, [at, peer]: [&'a str; 2], tables: &'a [TableBody]) -> Self {
        let now = |one: &str, other: &str| {
            status.link(one, other).or(status.link(other, one)).is_some_and(LinkBody::is_connected)
        };
        let paused = |one: &str, other: &str| {
            now(one, other) && ![(at, peer), (peer, at)].contains(&(one, other))
        };
        let stopped = [(at, peer), (peer, at)].into_iter().filter_map(|(end, other)| {
            let (before, after) =
                (reach(status, end, other, now), reach(status, end, other, paused));
            let names = tables.iter().filter(|it| fails(&after, it) && !fails(&before, it));
            let names: Vec<_> = names.map(|table| table.name.as_str()).collect();
            (!names.is_empty()).then_some((end, names))
        });
        Self {
            stopped: stopped.collect(),
            is_relayed: reach(status, at, peer, paused).relayed.contains(&peer),
        }
    }
}

fn fails(reach: &Reachability<'_>, table: &TableBody) -> bool {
    reach.effect(&table.strategy, &table.deposed).0 == ImpactLevel::Failing
}

fn reach<'a>(
    status: &'a ClusterStatus,
    from: &str,
    peer: &'a str,
    connects: impl Fn(&str, &str) -> bool,
) -> Reachability<'a> {
    let names = status.reports.iter().map(|report| report.name.as_str());
    let (direct, mut relayed): (Vec<_>, Vec<_>) =
        names.partition(|name| *name == from || connects(from, name));
    relayed.retain(|name| direct.iter().any(|relay| connects(relay, name)));
    Reachability { peer, members: status.reports.len(), direct, relayed }
}
