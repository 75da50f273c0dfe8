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
const PATH_PATTERNS: [(&str, &str, PathKind); 43] = [
    ("joined a large item beside the leader", "", PathKind::JoinedBeside),
    ("the database has all writes", "", PathKind::IncarnationInherited),
    ("the database lacks earlier writes", "", PathKind::RollbackNoticed),
    ("home region is taking over", "Unplanned", PathKind::FailoverSeen),
    ("a failover discarded unconfirmed writes", "", PathKind::WriteVoided),
    ("the data directory is current", "", PathKind::IncarnationConfirmed),
    ("the data directory may lack earlier writes", "", PathKind::IncarnationBegun),
    ("an fsync failed before this start", "", PathKind::Renewed),
    ("cannot close the state file cleanly", "", PathKind::LookedThrough),
    ("the link is up", "", PathKind::LinkUp),
    ("the link is down", "timed out waiting for the peer", PathKind::SilenceNoticed),
    ("the link is down", "MTU", PathKind::PaddingLost),
    ("the link is down", "cannot connect to", PathKind::DialFailed),
    ("the link is down", "no common protocol version", PathKind::ProtocolRefused),
    ("the link is down", "unsupported", PathKind::NewerKindRefused),
    ("the link is down", "checksum", PathKind::FrameRefused),
    ("the link is down", "no longer a member", PathKind::RemovedRefused),
    ("the peer is behind the journal and needs a snapshot", "", PathKind::PastTheLog),
    ("state transfer started", "", PathKind::CatchUpBegun),
    ("state transfer failed; retrying", "", PathKind::CatchUpWaited),
    ("state transfer aborted", "", PathKind::CatchUpBrokenOff),
    ("spooling the donor's log", "", PathKind::SpoolBegun),
    ("the peer's state transfer has outlasted the journal", "", PathKind::JournalOutlasted),
    ("applied the spool of the state transfer", "", PathKind::SpoolReplayed),
    ("cannot spool the donor's log", "", PathKind::SpoolClosed),
    ("state transfer finished", "", PathKind::CaughtUp),
    ("no region holds these changes", "", PathKind::GivenUp),
    ("copying a snapshot before serving", "", PathKind::TakenBackFirst),
    ("rejected a change from a peer", "no longer a member", PathKind::RemovedRefused),
    ("rejected a change from a peer", "keep the data directory", PathKind::BeforeTheCut),
    ("cannot apply a change; quarantined", "", PathKind::Quarantined),
    ("proposed a new horizon for purging tombstones", "", PathKind::CutAgreed),
    ("member added", "", PathKind::MemberAdded),
    ("member removed", "", PathKind::MemberRemoved),
    ("this region is no longer a member", "", PathKind::RemovalLearned),
    ("this region was removed from the cluster", "", PathKind::RemovalTold),
    ("the history of this region has forked", "", PathKind::ForkFound),
    ("only a majority has reported", "", PathKind::ReportedByMajority),
    ("fork recovery finished", "", PathKind::ForkRecovered),
    ("the disk is full", "", PathKind::StorageFull),
    ("storage is available again", "", PathKind::RoomAgain),
    ("compared data with a peer", "", PathKind::Compared),
    ("cannot compare data with a peer", "", PathKind::NotCompared),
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
        let is_of_region = ["tombolo_actors", "tombolo_region", "tombolo_storage"];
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
