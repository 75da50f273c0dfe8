//! A tracing subscriber counts the regions' log lines as coverage paths, and optionally adds them to the
//! event log.

use core::cell::Cell;
use core::fmt::{Debug, Write as _};

use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

use crate::coverage::PathKind;
use crate::events::{Events, ObservedEvent};
use crate::network::RegionIndex;

/// The message prefix and the substring of the fields that identify each path.
const PATH_PATTERNS: [(&str, &str, PathKind); 34] = [
    ("a home takes over", "Unplanned", PathKind::FailoverSeen),
    ("a failover voided unconfirmed writes", "", PathKind::WriteVoided),
    ("the incarnation lives on", "", PathKind::IncarnationConfirmed),
    ("a new incarnation begins", "", PathKind::IncarnationBegun),
    ("an fsync failed before this start", "", PathKind::Renewed),
    ("cannot close the state file cleanly", "", PathKind::LookedThrough),
    ("the link is up", "", PathKind::LinkUp),
    ("the link is down", "it was silent for too long", PathKind::SilenceEnded),
    ("the link is down", "cannot connect to", PathKind::DialFailed),
    ("the link is down", "no common protocol version", PathKind::ProtocolRefused),
    ("the link is down", "unsupported", PathKind::NewerKindRefused),
    ("the link is down", "checksum", PathKind::FrameRefused),
    ("the link is down", "no longer a member", PathKind::RemovedRefused),
    ("the peer needs a snapshot", "", PathKind::PastTheLog),
    ("catching up by state: nothing is answered", "", PathKind::CatchUpBegun),
    ("catching up by state waits", "", PathKind::CatchUpWaited),
    ("catching up by state was broken off", "", PathKind::CatchUpBrokenOff),
    ("caught up by state", "", PathKind::CaughtUp),
    ("nobody has these any more", "", PathKind::GivenUp),
    ("it takes what the members have", "", PathKind::TakenBackFirst),
    ("a change was not taken", "no longer a member", PathKind::RemovedRefused),
    ("a change was not taken", "keep the data directory", PathKind::BeforeTheCut),
    ("a change cannot be applied", "", PathKind::Quarantined),
    ("removals may be forgotten", "", PathKind::CutAgreed),
    ("a member was added", "", PathKind::MemberAdded),
    ("a member was removed", "", PathKind::MemberRemoved),
    ("this region is no longer a member", "", PathKind::RemovalLearned),
    ("this region was removed from the cluster", "", PathKind::RemovalTold),
    ("the history of this region has forked", "", PathKind::ForkFound),
    ("what was written after the history forked is there", "", PathKind::ForkRecovered),
    ("the disk is full", "", PathKind::StorageFull),
    ("storage is available again", "", PathKind::RoomAgain),
    ("compared with a peer", "", PathKind::Compared),
    ("a peer was not compared with", "", PathKind::NotCompared),
];

thread_local! {
    /// The region whose code runs now.
    static REGION: Cell<RegionIndex> = const { Cell::new(0) };
}

/// Runs `work` and attributes its log lines to `region`.
pub(crate) fn in_region<T>(region: RegionIndex, work: impl FnOnce() -> T) -> T {
    REGION.set(region);
    work()
}

#[derive(Debug)]
pub(crate) struct LogLines {
    pub(crate) events: Events,
    pub(crate) logs_events: bool,
}

#[derive(Debug, Default)]
struct Line {
    message: String,
    fields: String,
}

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let (into, name) = match field.name() {
            "message" => (&mut self.message, ""),
            name => (&mut self.fields, name),
        };
        // Writing to a string cannot fail.
        if name.is_empty() {
            write!(into, "{value:?}").ok();
        } else {
            write!(into, " {name}={value:?}").ok();
        }
    }
}

impl Subscriber for LogLines {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let is_of_region = ["tombolo_actors", "tombolo_storage"];
        *metadata.level() <= Level::DEBUG
            && is_of_region.iter().any(|module| metadata.target().starts_with(module))
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::DEBUG)
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let mut line = Line::default();
        event.record(&mut line);
        let Line { message, fields } = line;
        let region = REGION.get();
        let is_match = |(begins, contains, _): &&(&str, &str, PathKind)| {
            message.starts_with(begins) && fields.contains(contains)
        };
        if let Some((.., path)) = PATH_PATTERNS.iter().find(is_match) {
            self.events.push(ObservedEvent::PathTaken(region, *path));
        }
        if self.logs_events || *event.metadata().level() == Level::ERROR {
            self.events.push(ObservedEvent::Logged(region, format!("{message}{fields}")));
        }
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
