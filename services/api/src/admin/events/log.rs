//! The log keeps a region's latest events in memory.
//!
//! Each kind has its own limit, so a flapping link pushes out no failover.

use std::collections::VecDeque;

use parking_lot::Mutex;
use tombolo_bodies::events::EventBody;
use tombolo_causality::RegionId;

use crate::admin::audit::encode_cursor;
use crate::http::rfc3339;
use crate::problem::Problem;

const EVENTS_PER_KIND_MAX: usize = 500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EventKind {
    Link,
    Failover,
    Member,
    Alarm,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EventSeverity {
    Info,
    Warning,
    Critical,
}

#[derive(Debug)]
pub(crate) struct ClusterEvent {
    pub(super) kind: EventKind,
    pub(super) severity: EventSeverity,
    pub(super) message: String,
}

#[derive(Debug)]
pub(crate) struct EventLog {
    region: RegionId,
    kept: Mutex<Kept>,
}

#[derive(Debug, Default)]
struct Kept {
    latest_us: u64,
    /// Each kind's entries, newest first.
    by_kind: [VecDeque<EventBody>; EventKind::ALL.len()],
}

impl EventKind {
    const ALL: [Self; 4] = [Self::Link, Self::Failover, Self::Member, Self::Alarm];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Link => "link",
            Self::Failover => "failover",
            Self::Member => "member",
            Self::Alarm => "alarm",
        }
    }

    pub(super) fn parse(name: &str) -> Result<Self, Problem> {
        Self::ALL.into_iter().find(|kind| kind.name() == name).ok_or_else(|| {
            Problem::BadParameter {
                name: "kind",
                detail: format!("expected one of {}", Self::ALL.map(Self::name).join(", ")),
            }
        })
    }

    pub(super) fn event(self, severity: EventSeverity, message: String) -> ClusterEvent {
        ClusterEvent { kind: self, severity, message }
    }
}

impl EventSeverity {
    fn name(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

impl EventLog {
    pub(crate) fn new(region: RegionId) -> Self {
        Self { region, kept: Mutex::default() }
    }

    pub(crate) fn record(&self, now_ms: u64, events: impl IntoIterator<Item = ClusterEvent>) {
        let mut kept = self.kept.lock();
        for ClusterEvent { kind, severity, message } in events {
            // Ids must ascend, also after the clock was set back.
            kept.latest_us = (kept.latest_us + 1).max(now_ms * 1_000);
            let id = encode_cursor((kept.latest_us, self.region));
            let at = rfc3339::text(now_ms);
            let entries = &mut kept.by_kind[kind as usize];
            let region = self.region.to_string();
            let kind = kind.name().to_owned();
            let severity = severity.name().to_owned();
            entries.push_front(EventBody { id, at, region, kind, severity, message });
            entries.truncate(EVENTS_PER_KIND_MAX);
        }
    }

    /// Returns the newest `limit` entries before `cursor`, of `kind` or else of each kind.
    pub(super) fn read(
        &self,
        kind: Option<EventKind>,
        cursor: Option<&str>,
        limit: usize,
    ) -> Vec<EventBody> {
        let kept = self.kept.lock();
        let is_before = |entry: &&EventBody| cursor.is_none_or(|cursor| entry.id.as_str() < cursor);
        let kinds = EventKind::ALL.into_iter().filter(|it| kind.is_none_or(|kind| kind == *it));
        kinds
            .flat_map(|it| kept.by_kind[it as usize].iter().filter(is_before).take(limit))
            .cloned()
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_events_drops_only_the_oldest_of_its_kind() {
        let log = EventLog::new(RegionId::new("a").unwrap());
        log.record(9, [EventKind::Failover.event(EventSeverity::Warning, "moved".into())]);
        log.record(
            5,
            (0..=EVENTS_PER_KIND_MAX)
                .map(|nth| EventKind::Link.event(EventSeverity::Info, nth.to_string())),
        );
        let links = log.read(Some(EventKind::Link), None, usize::MAX);
        let oldest = links.last().unwrap();
        assert_eq!((links.len(), &*oldest.message), (EVENTS_PER_KIND_MAX, "1"));
        let earlier = log.read(None, Some(&oldest.id), 9);
        assert_eq!(earlier.iter().map(|it| &it.message).collect::<Vec<_>>(), ["moved"]);
    }
}
