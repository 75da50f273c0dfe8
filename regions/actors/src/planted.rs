//! These hooks hold the code of the known bugs that tests plant inside the region.
//!
//! Only the test feature `planted-bugs` compiles this module, so the shipped binary lacks it. Each hook
//! alters one of the region's decisions while a bug of its name is planted. The simulation's `Bug` lists and
//! describes all bugs, and a test there checks that the names agree.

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

thread_local! {
    static PLANTED: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// Keeps a bug planted for as long as it lives.
#[derive(Debug)]
pub struct Planted(());

/// Plants the bug of this name in all regions that run on this thread.
#[must_use]
pub fn plant(name: &'static str) -> Planted {
    PLANTED.set(Some(name));
    Planted(())
}

impl Drop for Planted {
    fn drop(&mut self) {
        PLANTED.set(None);
    }
}

fn is_planted(name: &str) -> bool {
    PLANTED.get() == Some(name)
}

/// Notifies the waiters before the sync.
pub(crate) fn acknowledge_early<T>(waiting: &mut Vec<T>, notify: impl FnMut(T)) {
    if is_planted("acknowledged early") {
        waiting.drain(..).for_each(notify);
    }
}

pub(crate) fn alter_verdict(verdict: IncarnationVerdict) -> IncarnationVerdict {
    if is_planted("incarnation reused") { IncarnationVerdict::LivesOn } else { verdict }
}

pub(crate) fn alter_start_id(random: u64) -> u64 {
    if is_planted("start id repeated") { 1 } else { random }
}

pub(crate) fn ignores_stalls() -> bool {
    is_planted("stall ignored")
}

pub(crate) fn ignores_lag() -> bool {
    is_planted("lag ignored")
}

/// Puts back the catalog from `before` changes were given up.
pub(crate) fn forget_given_up(
    StateImporter { leader, overlay }: StateImporter<'_>,
    before: Arc<Catalog>,
) -> Result<(), StateImportError> {
    if is_planted("given-up version accepted") {
        overlay.stage_catalog(&before)?;
        leader.replace_catalog(before);
    }
    Ok(())
}

pub(crate) fn ignores_low_cuts() -> bool {
    is_planted("cut below a commit ignored")
}

pub(crate) fn ignores_other_clocks() -> bool {
    is_planted("outvoted clock used")
}

/// Lets the leader follow every stamp, so that no item counts as ahead of its clock.
pub(crate) fn alter_leader(leader: Leader) -> Leader {
    if is_planted("stamp spread") { leader.with_clock_ahead_max(u64::MAX) } else { leader }
}

pub(crate) fn alter_still_runs(still_runs: bool) -> bool {
    still_runs && !is_planted("second process admitted")
}

pub(crate) fn forget_stored_keys(mut lookup: LedgerLookup) -> LedgerLookup {
    if is_planted("stored key forgotten") {
        lookup.records.drain(..lookup.stored);
    }
    lookup
}

pub(crate) fn skips_detection() -> bool {
    is_planted("double unreported")
}

/// Ends the notes that earlier attempts of the same keys have left.
pub(crate) fn forget_deciders(deciders: &mut Deciders, attempt: &Attempt) {
    if is_planted("forwarded key forgotten") {
        deciders.forget(attempt);
    }
}

/// Hides the time of a confirmed view.
pub fn time_of_view(expiry_ms: Option<u64>) -> Option<u64> {
    expiry_ms.filter(|_| !is_planted("deadline judged late"))
}

/// At a home, replaces each version that matches by the horizon alone with the item's own.
pub fn alter_conditions(mut command: WriteCommand, view: &View) -> WriteCommand {
    if !is_planted("void version accepted") || command.commit_point.is_none() {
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
    if is_planted("not held back")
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
        Some("not held back") => ignore_missing(&mut sealed, &overlay.position().streams),
        Some("removal forgotten") => forget_removed(&mut sealed.change),
        Some("void write shown") => sealed.change.tentative = None,
        Some("tie to the latecomer") => win_tie(&mut sealed.change, overlay),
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
        if is_planted("removal collected early") { Some(visible.clone()) } else { announced(peer) }
    }
}

/// Returns the replicas whose shares a region takes at once. `ended` are those that it may inherit.
pub fn seized(stock: &Stock, holders: &Holders, ended: &[ReplicaId]) -> Vec<ReplicaId> {
    let is_seized = |holder: &ReplicaId| match PLANTED.get() {
        Some("share spent twice") => holders.peers.get(&holder.region) == Some(&None),
        Some("share inherited without reports") => ended.contains(holder),
        _ => false,
    };
    stock.shares().into_keys().filter(|holder| stock.is_active() && is_seized(holder)).collect()
}

/// Hides the agreed list of members, so that the founding one applies.
pub(crate) fn listed(members: Option<&Arc<Membership>>) -> Option<&Arc<Membership>> {
    members.filter(|_| !is_planted("epoch skipped"))
}

/// Replaces the digest of an outgoing comparison with an XOR digest.
pub(crate) fn alter_outgoing_compare(view: &View, output: Output) -> Output {
    match output {
        Output::Compare(compare) if is_planted("XOR digests") => {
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
    if !is_planted("XOR digests") || xor_of_values(view, &compare.span) != Some(compare.digest) {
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
