//! This is the list of the known bugs that are planted, one at a time, to prove that the checks find them.
//!
//! A row gives a bug's name, its place and the scenario that shows it, and generates the test that hunts it.
//! The code of a bug outside the region is in this crate: in a disk, a database, the wire or a simulated server.
//! The code of a bug inside the region is in `tombolo_region::planted`, which only the feature `planted-bugs` compiles.
//! No check knows about any bug.

#[cfg(test)]
#[cfg(feature = "planted-bugs")]
mod tests;

/// Where the code of a bug is, as seen from the region.
#[derive(PartialEq, Eq)]
enum Place {
    Outside,
    Inside,
}

macro_rules! bugs {
    ($($(#[$doc:meta])* $bug:ident: $name:literal, $place:ident, $scenario:expr;)*) => {
        /// A known bug that can be planted.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Bug {
            $($(#[$doc])* $bug,)*
        }

        impl Bug {
            /// All bugs.
            pub const ALL: &'static [Self] = &[$(Self::$bug,)*];

            /// Returns its name in reports, in `FINDINGS.md` and in the region's hooks.
            pub fn name(self) -> &'static str {
                match self { $(Self::$bug => $name,)* }
            }

            /// Returns true if the shipped binary can plant it.
            pub fn is_outside_region(self) -> bool {
                match self { $(Self::$bug => Place::$place == Place::Outside,)* }
            }

            /// Returns the name of the scenario that shows it, or `None` if only a test's own cluster does.
            pub(crate) fn scenario(self) -> Option<&'static str> {
                match self { $(Self::$bug => $scenario,)* }
            }
        }

        #[cfg(test)]
        #[cfg(feature = "planted-bugs")]
        #[expect(non_snake_case, reason = "each test has the name of its bug")]
        mod is_found {
            $(#[test] fn $bug() { super::tests::assert_found(super::Bug::$bug); })*
        }
    };
}

bugs! {
    /// The journal's sync does nothing and reports success.
    DroppedSync: "dropped sync", Outside, Some("crashes under load");
    /// The idempotency key is dropped, so a retry applies again.
    RetryDoneTwice: "retry done twice", Outside, Some("lost answers");
    /// An unreadable frame is skipped and the connection stays open.
    UnknownPassedOver: "unknown frame passed over", Outside, Some("a damaged last batch");
    /// A read is answered at once, regardless of its session.
    SessionIgnored: "session ignored", Outside, Some("a conflict");
    /// The database's fence does not check the holder.
    HolderUnchecked: "holder not checked", Outside, Some("a frozen holder");
    /// Combined Redis writes lose their last reply, so its connection runs that command again.
    CombinedReplyDropped: "combined reply dropped", Outside, Some("Redis clients whose home is cut off");
    /// Versions, sessions and positions lose their start ids on the way to the region.
    StartIdsIgnored: "start ids ignored", Outside, Some("a move to a copy and back");
    /// A forwarded Redis pipeline loses its idempotency key, so a resend runs it again.
    ResendKeyIgnored: "key of a resend ignored", Outside, Some("failovers under load");
    /// A position of the feed is never taken back, so it skips the changes that a deposed home ships later.
    StrandedChangesSkipped: "stranded changes skipped", Outside, Some("failovers under load");
    /// A restore to a time picks its changes by their stamps alone.
    CutByStamp: "cut by stamp alone", Outside, Some("archives with a clock behind");

    /// Writes are acknowledged before the sync.
    AcknowledgedEarly: "acknowledged early", Inside, Some("crashes under load");
    /// The later arrival wins between equal stamps: `>=` instead of `>`.
    TieToTheLatecomer: "tie to the latecomer", Inside, Some("a conflict");
    /// The region keeps its incarnation regardless of the peers' answers.
    IncarnationReused: "incarnation reused", Inside, Some("an old copy");
    /// The intake hands changes over as they come, whatever their `deps`.
    NotHeldBack: "not held back", Inside, Some("an answer before its question");
    /// Deletions of other regions have lost their `ctx`.
    RemovalForgotten: "removal forgotten", Inside, Some("a deleted item");
    /// Tombstones are collected as soon as the sequencer has applied them.
    CollectedEarly: "removal collected early", Inside, Some("a write beside a deletion");
    /// The founding list of members overrides every later one.
    EpochSkipped: "epoch skipped", Inside, Some("an added region");
    /// Spans are compared by the XOR of their visible values. This hides missing pairs, and items that differ
    /// only in metadata.
    XorDigests: "XOR digests", Inside, Some("lost rows");
    /// A region lets a peer start while it still hears that peer's other process.
    DuplicateAdmitted: "second process admitted", Inside, Some("a second process");
    /// A region takes other regions' tentative writes for committed ones, so a void write shows.
    VoidWriteShown: "void write shown", Inside, Some("a home that is cut off");
    /// A region decides a retry itself, although it has forwarded the first attempt.
    ForwardedKeyForgotten: "forwarded key forgotten", Inside, Some("retries behind slow links");
    /// A region reports no double.
    DoubleUnreported: "double unreported", Inside, Some("retries behind slow links");
    /// A region takes the share of a peer that it cannot reach, and that goes on selling.
    ShareSpentTwice: "share spent twice", Inside, Some("sales on both sides of a cut");
    /// A region inherits a share without the members' reports.
    InheritedUnreported: "share inherited without reports", Inside, Some("a share on an old copy");
    /// A home accepts the version of a void write, once that lies within the collection horizon.
    VoidVersionAccepted: "void version accepted", Inside, Some("a void version after a collection");
    /// A `strong` read judges deadlines only after its view is confirmed.
    DeadlineJudgedLate: "deadline judged late", Inside, Some("leases that are renewed late");
    /// An idempotency key is found only until its layer is in the state.
    StoredKeyForgotten: "stored key forgotten", Inside, Some("keys that are only on disk");
    /// Every start has the same id, so the token of a lost write passes for its successor.
    StartIdRepeated: "start id repeated", Inside, Some("a move to a copy and back");
    /// A region never notices that a stream stands still.
    StallIgnored: "stall ignored", Inside, None;
    /// Changes that are given up get no start record, so their versions still match.
    GivenUpVersionAccepted: "given-up version accepted", Inside, None;
    /// Every region that answers counts as keeping up, so a table moves behind a backlog.
    LagIgnored: "lag ignored", Inside, None;
    /// A region goes on serving after a cut has voided writes that it had committed.
    LowCutIgnored: "cut below a commit ignored", Inside, Some("followers put back while their home is down");
    /// A region reads its machine's clock, although its peers outvote that.
    OutvotedClockUsed: "outvoted clock used", Inside, Some("retries under a clock that is outvoted");
    /// A change takes the latest stamp of its items, however far ahead that is.
    StampSpread: "stamp spread", Inside, Some("a clock that is corrected");
}

#[cfg(feature = "planted-bugs")]
impl Bug {
    /// Plants it in all regions that run on this thread. A bug outside the region is read from the world's plan.
    pub(crate) fn plant(self) -> tombolo_region::planted::Planted {
        tombolo_region::planted::plant(self.name())
    }
}
