//! A write must rank above all that its item has, but that rank must not pass to the other items of its change.
//!
//! Say that a wrong clock has stamped a counter tomorrow. A pipeline then counts, and saves a profile. If the change took
//! the counter's time, the profile would beat every concurrent write for a day, and pass that time on in turn. So the
//! change gets the clock's time, and the counter's delta carries its own. The term of a global claim travels likewise.
//!
//! While a member reads no such delta, the whole change takes the rank.

use tombolo_causality::{Epoch, HybridTimestamp};
use tombolo_datatypes::{Delta, ItemState};

use super::claim::marked_by_term;
use super::item_write::Prepared;
use super::{Leader, WriteCommand};

impl Leader {
    /// Lets `delta` carry the claim term and the time that its write on `state` needs, in a table of `reign`.
    pub(super) fn inherit_rank(
        &self,
        delta: &mut Delta,
        state: &ItemState,
        reign: u32,
        command: &WriteCommand,
    ) {
        let Some(latest) = stamp_to_exceed(state, command) else { return };
        let catalog = self.catalog();
        let epoch = latest.epoch();
        // A new reign outranks all claims before it.
        if command.claim == 0 && epoch.reign >= reign && catalog.records_claim_terms() {
            delta.claim_term = epoch.claim;
        }
        if self.applier.is_ahead(latest, command.clock_ms)
            && catalog.gate().allows(Delta::OWN_TIME_PROTOCOL_MIN)
        {
            let next = latest.next();
            let own = if command.claim > 0 { marked_by_term(next, command.claim) } else { next };
            delta.own_time = own.to_bits();
        }
    }
}

impl Prepared {
    /// Returns the stamp that the write's change must exceed: that of its item, without what its delta carries.
    pub(super) fn stamp_floor(&self, command: &WriteCommand) -> Option<HybridTimestamp> {
        let latest = stamp_to_exceed(&self.state, command)?;
        let time = if self.delta.own_time > 0 { HybridTimestamp::ZERO } else { latest.time() };
        let claim = if self.delta.claim_term > 0 { 0 } else { latest.epoch().claim };
        Some(time.in_epoch(Epoch { claim, ..latest.epoch() }))
    }
}

fn stamp_to_exceed(state: &ItemState, command: &WriteCommand) -> Option<HybridTimestamp> {
    // An adjustment of a bounded counter competes with no write, so it omits the rank of the counter's claim. With that
    // rank, an order in the same transaction would outrank later writes of other regions.
    if command.claim == 0 && state.data_type().has_floor() { None } else { state.latest_stamp() }
}
