//! A repair round loads, offers and joins the items that may differ, one frame at a time.

use std::collections::VecDeque;
use std::sync::Arc;

use tombolo_causality::{Dot, RegionId, VersionVector};

use super::verdict::common_horizon;
use super::{Findings, ItemCopy, ItemVerdict, Offer, Offered, Output, UnexpectedResponse, verdict};
use crate::{Key, TableId};

/// An item with this much memory takes long to send, so it is sent only if no write explains its difference.
pub(super) const SLOW_ITEM_BYTES: usize = 4 << 20;

/// Items of one table that may differ.
#[derive(Debug)]
pub(super) struct SuspectItems {
    pub(super) table: TableId,
    pub(super) keys: VecDeque<Key>,
    /// The peer's visible changes.
    pub(super) vector: VersionVector,
    /// The changes that both regions had applied when their digests differed.
    pub(super) common: VersionVector,
    /// The number of completed rounds.
    pub(super) rounds: u32,
}

#[derive(Debug)]
pub(super) struct RepairRound {
    suspects: SuspectItems,
    stage: RoundStage,
    /// The items to recheck, with their verdicts.
    deferred: Vec<(Key, ItemVerdict)>,
}

#[derive(Debug)]
enum RoundStage {
    /// The next items must be loaded.
    Next,
    Loading,
    Offered(Offer),
    /// This many items are being joined.
    Joining(u64),
}

#[derive(Debug)]
pub(super) enum RepairStep {
    Load(Output),
    Wait,
    Finished,
}

impl RepairRound {
    pub(super) fn new(suspects: SuspectItems) -> Self {
        Self { suspects, stage: RoundStage::Next, deferred: Vec::new() }
    }

    pub(super) fn next(&mut self) -> RepairStep {
        match self.stage {
            RoundStage::Next if self.suspects.keys.is_empty() => RepairStep::Finished,
            RoundStage::Next => {
                self.stage = RoundStage::Loading;
                let SuspectItems { table, keys, vector, .. } = &self.suspects;
                let keys = keys.iter().cloned().collect();
                RepairStep::Load(Output::Load { table: *table, keys, vector: vector.clone() })
            }
            _ => RepairStep::Wait,
        }
    }

    pub(super) fn loaded(
        &mut self,
        request: u64,
        authority: Vec<RegionId>,
        vector: VersionVector,
        horizon: VersionVector,
        items: Vec<ItemCopy>,
    ) -> Result<Option<Output>, UnexpectedResponse> {
        let fit = matches!(self.stage, RoundStage::Loading)
            && (1..=self.suspects.keys.len()).contains(&items.len());
        if !fit {
            return Err(UnexpectedResponse { what: "the list of loaded items" });
        }
        let mut offered = Vec::new();
        for (key, copy) in self.suspects.keys.drain(..items.len()).zip(items) {
            let is_slow_and_busy = copy.state().is_some_and(|state| {
                state.footprint().bytes >= SLOW_ITEM_BYTES
                    && vector.descends(state.context())
                    && !self.suspects.common.descends(state.context())
            });
            if is_slow_and_busy {
                self.deferred.push((key, ItemVerdict::InFlight));
            } else {
                offered.push((key, copy));
            }
        }
        if offered.is_empty() {
            self.stage = RoundStage::Next;
            return Ok(None);
        }
        let table = self.suspects.table;
        let offer = Offer { request, vector, horizon, table, authority, items: offered };
        self.stage = RoundStage::Offered(offer.clone());
        Ok(Some(Output::Offer(offer)))
    }

    /// Handles the peer's states. The peer has joined no state that may include a change in
    /// `peer_only_quarantined`.
    pub(super) fn offered(
        &mut self,
        offered: Offered,
        peer_only_quarantined: &[Dot],
        findings: &mut Findings,
    ) -> Result<Option<Output>, UnexpectedResponse> {
        let unexpected = UnexpectedResponse { what: "a repair response" };
        let RoundStage::Offered(offer) = core::mem::replace(&mut self.stage, RoundStage::Next)
        else {
            return Err(unexpected);
        };
        let Offered { request, vector, horizon, items } = offered;
        if request != offer.request || !(1..=offer.items.len()).contains(&items.len()) {
            return Err(unexpected);
        }
        // Items that did not fit in the response lead the next offer.
        for (key, _) in offer.items[items.len()..].iter().rev() {
            self.suspects.keys.push_front(key.clone());
        }
        let is_quarantined = |copy: &ItemCopy| {
            let state = copy.state();
            state.is_some_and(|state| {
                peer_only_quarantined.iter().any(|dot| state.context().contains(dot))
            })
        };
        let horizon = common_horizon(&offer.horizon, &horizon);
        let mut joined = 0;
        let mut joins = Vec::new();
        for ((key, ours), theirs) in offer.items.into_iter().zip(items) {
            match verdict((&ours, &offer.vector), (&theirs, &vector), &horizon) {
                ItemVerdict::Same => {}
                // No local join can repair this difference.
                ItemVerdict::Different if is_quarantined(&ours) => findings.differing_items += 1,
                ItemVerdict::Different => {
                    joined += 1;
                    // If the peer lacked the item, it has joined ours and there is nothing to join here.
                    joins.extend(theirs.state().map(|state| (key, Arc::clone(state))));
                }
                deferred => self.deferred.push((key, deferred)),
            }
        }
        findings.differing_items += joined;
        self.suspects.vector.join(&vector);
        if joins.is_empty() {
            findings.repaired_items += joined;
            return Ok(None);
        }
        self.stage = RoundStage::Joining(joined);
        Ok(Some(Output::Join { table: offer.table, items: joins, vector }))
    }

    pub(super) fn joined(&mut self, left_over: u64, findings: &mut Findings) {
        if let RoundStage::Joining(differing) = self.stage {
            findings.repaired_items += differing.saturating_sub(left_over);
            self.stage = RoundStage::Next;
        }
    }

    /// Returns the items that need another round. After the last round, counts them instead.
    pub(super) fn finish(self, rounds_max: u32, findings: &mut Findings) -> Option<SuspectItems> {
        let Self { suspects, deferred, .. } = self;
        let rounds = suspects.rounds + 1;
        if rounds < rounds_max && !deferred.is_empty() {
            let mut keys: VecDeque<_> = deferred.into_iter().map(|(key, _)| key).collect();
            keys.make_contiguous().sort_unstable();
            return Some(SuspectItems { keys, rounds, ..suspects });
        }
        for (_, verdict) in deferred {
            findings.oversized_items += u64::from(verdict == ItemVerdict::TooLarge);
            match verdict {
                ItemVerdict::InFlight => findings.in_flight_items += 1,
                _ => findings.differing_items += 1,
            }
        }
        None
    }
}
