//! Tests plant these known bugs one at a time, and the simulation must find each.
//!
//! Only the test feature `planted-bugs` compiles this module, so the shipped binary lacks it. Each hook
//! alters one of the region's decisions while its bug is planted.

use core::cell::Cell;
use std::sync::Arc;

use tombolo_causality::{HybridTimestamp, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{DeltaBody, ItemState, RegisterDelta, Stock};
use tombolo_protocol::decode_change;
use tombolo_replication::escrow::Holders;
use tombolo_replication::idempotency::LedgerLookup;
use tombolo_replication::idempotency::deciders::{Attempt, Deciders};
use tombolo_replication::incarnation::IncarnationVerdict;
use tombolo_replication::intake::Input;
use tombolo_replication::leader::{Condition, ItemCommand, Leader, WriteCommand};
use tombolo_replication::reconciler::{Compare, Output, Span};
use tombolo_replication::{
    Body, Catalog, Change, Digest, ItemKey, Membership, SealedChange, Streams,
};
use tombolo_resolvers::VisibleItem;
use tombolo_storage::{ListingLimits, Overlay, StateImportError, StateImporter, View};

/// A bug that can be planted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Bug {
    /// Writes are acknowledged before the sync.
    AcknowledgedEarly,
    /// The later arrival wins between equal stamps: `>=` instead of `>`.
    TieToTheLatecomer,
    /// The region keeps its incarnation regardless of the peers' answers.
    IncarnationReused,
    /// The intake hands changes over as they come, whatever their `deps`.
    NotHeldBack,
    /// Deletions of other regions have lost their `ctx`.
    RemovalForgotten,
    /// Tombstones are collected as soon as the sequencer has applied them.
    CollectedEarly,
    /// The founding list of members overrides every later one.
    EpochSkipped,
    /// Spans are compared by the XOR of their visible values. This hides missing pairs, and items that differ
    /// only in metadata.
    XorDigests,
    /// A region lets a peer start while it still hears that peer's other process.
    DuplicateAdmitted,
    /// A region takes other regions' tentative writes for committed ones, so a void write shows.
    VoidWriteShown,
    /// A region decides a retry itself, although it has forwarded the first attempt.
    ForwardedKeyForgotten,
    /// A region reports no double.
    DoubleUnreported,
    /// A region takes the share of a peer that it cannot reach, and that goes on selling.
    ShareSpentTwice,
    /// A region inherits a share without the members' reports.
    InheritedUnreported,
    /// A home accepts the version of a void write, once that lies within the collection horizon.
    VoidVersionAccepted,
    /// A `strong` read judges deadlines only after its view is confirmed.
    DeadlineJudgedLate,
    /// An idempotency key is found only until its layer is in the state.
    StoredKeyForgotten,
    /// Every start has the same id, so the token of a lost write passes for its successor.
    StartIdRepeated,
    /// A region never notices that a stream stands still.
    StallIgnored,
    /// Changes that are given up get no start record, so their versions still match.
    GivenUpVersionAccepted,
    /// Every region that answers counts as keeping up, so a table moves behind a backlog.
    LagIgnored,
    /// A region goes on serving after a cut has voided writes that it had committed.
    LowCutIgnored,
    /// A region reads its machine's clock, although its peers outvote that.
    OutvotedClockUsed,
    /// A change takes the latest stamp of its items, however far ahead that is.
    StampSpread,
}

impl Bug {
    /// All bugs.
    pub const ALL: [Self; 24] = [
        Self::AcknowledgedEarly,
        Self::TieToTheLatecomer,
        Self::IncarnationReused,
        Self::NotHeldBack,
        Self::RemovalForgotten,
        Self::CollectedEarly,
        Self::EpochSkipped,
        Self::XorDigests,
        Self::DuplicateAdmitted,
        Self::VoidWriteShown,
        Self::ForwardedKeyForgotten,
        Self::DoubleUnreported,
        Self::ShareSpentTwice,
        Self::InheritedUnreported,
        Self::VoidVersionAccepted,
        Self::DeadlineJudgedLate,
        Self::StoredKeyForgotten,
        Self::StartIdRepeated,
        Self::StallIgnored,
        Self::GivenUpVersionAccepted,
        Self::LagIgnored,
        Self::LowCutIgnored,
        Self::OutvotedClockUsed,
        Self::StampSpread,
    ];

    /// Its name on the page of findings.
    pub fn name(self) -> &'static str {
        match self {
            Self::AcknowledgedEarly => "acknowledged early",
            Self::TieToTheLatecomer => "tie to the latecomer",
            Self::IncarnationReused => "incarnation reused",
            Self::NotHeldBack => "not held back",
            Self::RemovalForgotten => "removal forgotten",
            Self::CollectedEarly => "removal collected early",
            Self::EpochSkipped => "epoch skipped",
            Self::XorDigests => "XOR digests",
            Self::DuplicateAdmitted => "second process admitted",
            Self::VoidWriteShown => "void write shown",
            Self::ForwardedKeyForgotten => "forwarded key forgotten",
            Self::DoubleUnreported => "double unreported",
            Self::ShareSpentTwice => "share spent twice",
            Self::InheritedUnreported => "share inherited without reports",
            Self::VoidVersionAccepted => "void version accepted",
            Self::DeadlineJudgedLate => "deadline judged late",
            Self::StoredKeyForgotten => "stored key forgotten",
            Self::StartIdRepeated => "start id repeated",
            Self::StallIgnored => "stall ignored",
            Self::GivenUpVersionAccepted => "given-up version accepted",
            Self::LagIgnored => "lag ignored",
            Self::LowCutIgnored => "cut below a commit ignored",
            Self::OutvotedClockUsed => "outvoted clock used",
            Self::StampSpread => "stamp spread",
        }
    }
}

thread_local! {
    static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
}

/// Keeps a bug planted for as long as it lives.
#[derive(Debug)]
pub struct Planted(());

/// Plants a bug in all regions that run on this thread.
#[must_use]
pub fn plant(bug: Bug) -> Planted {
    PLANTED.set(Some(bug));
    Planted(())
}

impl Drop for Planted {
    fn drop(&mut self) {
        PLANTED.set(None);
    }
}

fn is_planted(bug: Bug) -> bool {
    PLANTED.get() == Some(bug)
}

/// Notifies the waiters before the sync.
pub(crate) fn acknowledge_early<T>(waiting: &mut Vec<T>, notify: impl FnMut(T)) {
    if is_planted(Bug::AcknowledgedEarly) {
        waiting.drain(..).for_each(notify);
    }
}

pub(crate) fn alter_verdict(verdict: IncarnationVerdict) -> IncarnationVerdict {
    if is_planted(Bug::IncarnationReused) { IncarnationVerdict::LivesOn } else { verdict }
}

pub(crate) fn alter_start_id(random: u64) -> u64 {
    if is_planted(Bug::StartIdRepeated) { 1 } else { random }
}

pub(crate) fn ignores_stalls() -> bool {
    is_planted(Bug::StallIgnored)
}

pub(crate) fn ignores_lag() -> bool {
    is_planted(Bug::LagIgnored)
}

/// Puts back the catalog from `before` changes were given up.
pub(crate) fn forget_given_up(
    StateImporter { leader, overlay }: StateImporter<'_>,
    before: Arc<Catalog>,
) -> Result<(), StateImportError> {
    if is_planted(Bug::GivenUpVersionAccepted) {
        overlay.stage_catalog(&before)?;
        leader.replace_catalog(before);
    }
    Ok(())
}

pub(crate) fn ignores_low_cuts() -> bool {
    is_planted(Bug::LowCutIgnored)
}

pub(crate) fn ignores_other_clocks() -> bool {
    is_planted(Bug::OutvotedClockUsed)
}

/// Lets the leader follow every stamp, so that no item counts as ahead of its clock.
pub(crate) fn alter_leader(leader: Leader) -> Leader {
    if is_planted(Bug::StampSpread) { leader.with_clock_ahead_max(u64::MAX) } else { leader }
}

pub(crate) fn alter_still_runs(still_runs: bool) -> bool {
    still_runs && !is_planted(Bug::DuplicateAdmitted)
}

pub(crate) fn forget_stored_keys(mut lookup: LedgerLookup) -> LedgerLookup {
    if is_planted(Bug::StoredKeyForgotten) {
        lookup.records.drain(..lookup.stored);
    }
    lookup
}

pub(crate) fn skips_detection() -> bool {
    is_planted(Bug::DoubleUnreported)
}

/// Ends the notes that earlier attempts of the same keys have left.
pub(crate) fn forget_deciders(deciders: &mut Deciders, attempt: &Attempt) {
    if is_planted(Bug::ForwardedKeyForgotten) {
        deciders.forget(attempt);
    }
}

/// Hides the time of a confirmed view.
pub fn time_of_view(expiry_ms: Option<u64>) -> Option<u64> {
    expiry_ms.filter(|_| !is_planted(Bug::DeadlineJudgedLate))
}

/// At a home, replaces each version that matches by the horizon alone with the item's own.
pub fn alter_conditions(mut command: WriteCommand, view: &View) -> WriteCommand {
    if !is_planted(Bug::VoidVersionAccepted) || command.commit_point.is_none() {
        return command;
    }
    for ItemCommand { item, condition, .. } in &mut command.items {
        let horizon = view.catalog().horizon_in(&item.table);
        if let (Some(Condition::Versions(versions)), Ok(Some(state))) = (condition, view.get(item))
            && versions.iter().any(|version| state.has_version(&version.vector, horizon))
        {
            *versions = vec![state.context().clone().into()];
        }
    }
    command
}

/// Strips the `deps` from an input of the intake.
pub(crate) fn alter_input(mut input: Input) -> Input {
    if is_planted(Bug::NotHeldBack)
        && let Input::Received { batch, .. } = &mut input
    {
        for sealed in &mut batch.changes {
            sealed.change.deps = Arc::default();
        }
    }
    input
}

/// Corrupts a remote change before the leader applies it.
pub(crate) fn alter_change(mut sealed: SealedChange, overlay: &Overlay) -> SealedChange {
    match PLANTED.get() {
        Some(Bug::NotHeldBack) => ignore_missing(&mut sealed, &overlay.position().streams),
        Some(Bug::RemovalForgotten) => forget_removed(&mut sealed.change),
        Some(Bug::VoidWriteShown) => sealed.change.tentative = None,
        Some(Bug::TieToTheLatecomer) => win_tie(&mut sealed.change, overlay),
        _ => {}
    }
    sealed
}

/// Lowers the `deps` to the applied changes, because the leader checks them again.
fn ignore_missing(sealed: &mut SealedChange, applied: &Streams) {
    let Ok(Change { deps, .. }) = decode_change(&sealed.bytes) else { return };
    let deps = deps.iter().map(|(replica, seq)| (replica, seq.min(applied.get(&replica).seq)));
    sealed.change.deps = Arc::new(deps.collect());
}

fn forget_removed(change: &mut Change) {
    let Body::Items(deltas) = &mut change.body else { return };
    for delta in deltas {
        if let DeltaBody::Register(RegisterDelta(written)) = &delta.delta.body
            && written.as_ref().is_none_or(|write| write.value.is_none())
        {
            delta.delta.ctx.clear();
        }
    }
}

fn win_tie(change: &mut Change, overlay: &Overlay) {
    let Body::Items(deltas) = &change.body else { return };
    let is_tie = deltas.iter().any(|delta| {
        let item = ItemKey { table: delta.table, key: delta.key.clone() };
        let state = overlay.latest(&item).ok().flatten();
        state.is_some_and(|state| has_stamp(&state, change.stamp))
    });
    if is_tie {
        change.stamp = HybridTimestamp::from_bits(change.stamp.to_bits() + 1);
    }
}

fn has_stamp(state: &ItemState, stamp: HybridTimestamp) -> bool {
    let Some(register) = state.register() else { return false };
    register.live.iter().any(|write| write.stamp == stamp)
}

/// Replaces the peers' announced vectors with the sequencer's own, `visible`.
pub(crate) fn announced(
    announced: impl Fn(RegionId) -> Option<VersionVector>,
    visible: &VersionVector,
) -> impl Fn(RegionId) -> Option<VersionVector> {
    move |peer| {
        if is_planted(Bug::CollectedEarly) { Some(visible.clone()) } else { announced(peer) }
    }
}

/// Returns the replicas whose shares a region takes at once. `ended` are those that it may inherit.
pub fn seized(stock: &Stock, holders: &Holders, ended: &[ReplicaId]) -> Vec<ReplicaId> {
    let is_seized = |holder: &ReplicaId| match PLANTED.get() {
        Some(Bug::ShareSpentTwice) => holders.peers.get(&holder.region) == Some(&None),
        Some(Bug::InheritedUnreported) => ended.contains(holder),
        _ => false,
    };
    stock.shares().into_keys().filter(|holder| stock.is_active() && is_seized(holder)).collect()
}

/// Hides the agreed list of members, so that the founding one applies.
pub(crate) fn listed(members: Option<&Arc<Membership>>) -> Option<&Arc<Membership>> {
    members.filter(|_| !is_planted(Bug::EpochSkipped))
}

/// Replaces the digest of an outgoing comparison with an XOR digest.
pub(crate) fn alter_outgoing_compare(view: &View, output: Output) -> Output {
    match output {
        Output::Compare(compare) if is_planted(Bug::XorDigests) => {
            let digest = xor_of_values(view, &compare.span).unwrap_or(compare.digest);
            Output::Compare(Compare { digest, ..compare })
        }
        output => output,
    }
}

/// Makes an incoming comparison match if the XOR digests are equal.
pub(crate) fn alter_incoming_compare(
    view: &View,
    compare: Compare,
    limits: ListingLimits,
) -> Compare {
    if !is_planted(Bug::XorDigests) || xor_of_values(view, &compare.span) != Some(compare.digest) {
        return compare;
    }
    let listed = view.list(compare.span.clone(), limits).ok().flatten();
    let digest = listed.map_or(compare.digest, |(listing, _)| Digest::of_items(&listing.items));
    Compare { digest, ..compare }
}

fn xor_of_values(view: &View, span: &Span) -> Option<Digest> {
    let resolver = view.catalog().by_id(&span.table)?.shape.resolver.resolver();
    let all = ListingLimits { items_max: usize::MAX, bytes_max: usize::MAX, row_bytes_max: 0 };
    let (items, _) = view.states(span, all).ok()??;
    let mut xor = Digest([0; 16]);
    for (_, state) in items {
        let Digest(value) = Digest::of_row(text(&resolver.visible(&state)).as_bytes());
        xor.0.iter_mut().zip(value).for_each(|(xor, value)| *xor ^= value);
    }
    Some(xor)
}

fn text(item: &VisibleItem<'_>) -> String {
    match item {
        VisibleItem::Absent => String::new(),
        VisibleItem::Value(value, _) => value.to_json().as_str().to_owned(),
        VisibleItem::Siblings(siblings) => {
            siblings.values().map(|(value, _)| value.as_str()).collect()
        }
    }
}
