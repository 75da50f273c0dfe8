//! The leader matches the seats to the members and witnesses, one change at a time.
//!
//! Every new id starts as a learner and votes once it has caught up. With fewer than three regions only the
//! first votes: two voters would stall whenever either is down.

use tombolo_causality::RegionId;

use super::RaftParticipant;
use crate::AgreementError;
use crate::group::RaftGroup;
use crate::limits::REGIONS_MAX;
use crate::state::{RaftCommand, Role, Seat, VoterId};

/// The fewest voters that survive the loss of one.
pub(super) const MAJORITY_VOTERS_MIN: usize = 3;

enum SeatChange {
    Seat(VoterId, Option<Seat>),
    Transfer(VoterId),
}

impl RaftParticipant {
    pub(super) fn reconfigure(&mut self) -> Result<(), AgreementError> {
        let leading = self.group.as_ref().filter(|group| group.is_idle_leader());
        match (leading.and_then(|group| self.next_seat_change(group)), &mut self.group) {
            (Some(SeatChange::Seat(id, seat)), Some(group)) => {
                group.append(RaftCommand::Seat(id, seat))?;
            }
            (Some(SeatChange::Transfer(id)), Some(group)) => group.transfer_leadership(id),
            _ => {}
        }
        Ok(())
    }

    pub(super) fn seat_for(&self, region: RegionId, role: Role) -> Seat {
        let member = self.facts.members.iter().find(|(member, _)| *member == region);
        Seat { region, since: member.and_then(|(_, since)| *since), role }
    }

    fn next_seat_change(&self, group: &RaftGroup) -> Option<SeatChange> {
        let snapshot = group.snapshot();
        let has_left = !self.participates(self.own.region);
        // A region knows the members only if it has applied every agreed change.
        let knows_members = self.facts.applied.descends(&snapshot.frontier)
            && (self.facts.is_ready || has_left)
            && !self.is_witness();
        if !knows_members {
            let is_stuck = !self.facts.is_ready || self.next_to_apply().is_none();
            return self.successor(group).filter(|_| is_stuck).map(SeatChange::Transfer);
        }
        if self.facts.is_leaving {
            return self.successor(group).map(SeatChange::Transfer);
        }
        let voters = self.wanted_voters(group);
        let mut reachable = self.participants().filter_map(|it| Some((self.id_of(it)?, it)));
        if snapshot.seats.len() < REGIONS_MAX
            && let Some((id, region)) = reachable.find(|(id, _)| !snapshot.seats.contains_key(id))
        {
            return Some(SeatChange::Seat(id, Some(self.seat_for(region, Role::Learner))));
        }
        let changes = snapshot.seats.iter().filter_map(|(id, seat)| {
            let role = if voters.contains(id) { Role::Voter } else { Role::Learner };
            let wanted = self.is_current(*id, seat).then(|| self.seat_for(seat.region, role));
            // Change absent voters first and the leader last, so that each step keeps a majority.
            let is_present = self.id_of(seat.region) == Some(*id);
            let order = (is_present, *id == self.own.id, role != Role::Voter);
            let is_possible = *id == self.own.id || self.keeps_majority(group, *id, role);
            (wanted != Some(*seat) && is_possible).then_some((order, *id, wanted))
        });
        let (_, id, seat) = changes.min_by_key(|(order, ..)| *order)?;
        if id == self.own.id && seat.is_none_or(|seat| seat.role != Role::Voter) {
            return self
                .successor(group)
                .filter(|it| voters.contains(it))
                .map(SeatChange::Transfer);
        }
        Some(SeatChange::Seat(id, seat))
    }

    /// True if a majority of voters is reachable once `id` has `role`.
    fn keeps_majority(&self, group: &RaftGroup, id: VoterId, role: Role) -> bool {
        let seats = group.snapshot().seats.iter();
        let voters =
            seats.filter(|(it, seat)| Role::Voter == if **it == id { role } else { seat.role });
        let reachable = voters.clone().filter(|(it, seat)| self.id_of(seat.region) == Some(**it));
        2 * reachable.count() > voters.count()
    }

    fn wanted_voters(&self, group: &RaftGroup) -> Vec<VoterId> {
        let snapshot = group.snapshot();
        let candidates = snapshot.seats.iter().filter(|(id, seat)| {
            self.is_current(**id, seat)
                && (seat.role == Role::Voter || self.is_eligible(group, **id))
        });
        let candidates: Vec<_> = candidates.map(|(id, _)| *id).collect();
        if self.participants().count() < MAJORITY_VOTERS_MIN {
            let mut reachable = self.members().filter_map(|region| self.id_of(region));
            vec![reachable.find(|id| candidates.contains(id)).unwrap_or(self.own.id)]
        } else if candidates.len() < MAJORITY_VOTERS_MIN
            && snapshot.voters().count() == 1
            && candidates.contains(&self.own.id)
        {
            vec![self.own.id]
        } else {
            candidates
        }
    }

    /// True if the seat's region still takes part and is not known to have another id.
    fn is_current(&self, id: VoterId, seat: &Seat) -> bool {
        self.participates(seat.region) && self.id_of(seat.region).is_none_or(|it| it == id)
    }

    /// True if the peer is reachable, holds the log, and is a witness or a working member.
    fn is_eligible(&self, group: &RaftGroup, id: VoterId) -> bool {
        let Some(seat) = group.snapshot().seats.get(&id) else { return false };
        let works = self.report_of(seat.region).is_some_and(|report| {
            let has_joined = seat.since.is_none_or(|since| report.catalog.contains(&since));
            report.stream.is_none() || report.is_up_to_date && has_joined
        });
        works && self.id_of(seat.region) == Some(id) && group.is_caught_up(id)
    }

    /// Returns the first other voter that holds data and has applied every agreed change.
    fn successor(&self, group: &RaftGroup) -> Option<VoterId> {
        let snapshot = group.snapshot();
        let agreed = snapshot.frontier.iter().filter(|(replica, _)| replica.is_agreed()).collect();
        let eligible = snapshot.voters().filter(|(id, region)| {
            let report = self.report_of(*region).filter(|report| report.stream.is_some());
            self.is_eligible(group, *id) && report.is_some_and(|it| it.catalog.descends(&agreed))
        });
        let position = |region| self.members().position(|it| it == region).unwrap_or(usize::MAX);
        eligible.min_by_key(|(_, region)| (position(*region), *region)).map(|(id, _)| id)
    }
}
