//! The leader matches the seats to the members and witnesses, one change at a time.
//!
//! Every new id starts as a learner and votes once it has caught up. With fewer than three regions only the
//! first votes: two voters would stall whenever either is down.

use tombolo_causality::RegionId;

use super::Node;
use crate::Fault;
use crate::group::Group;
use crate::limits::REGIONS_MAX;
use crate::state::{Command, Role, Seat, VoterId};

/// The fewest voters that survive the loss of one.
pub(super) const MAJORITY_VOTERS_MIN: usize = 3;

enum Move {
    Seat(VoterId, Option<Seat>),
    Transfer(VoterId),
}

impl Node {
    pub(super) fn reseat(&mut self) -> Result<(), Fault> {
        let leading = self.group.as_ref().filter(|group| group.is_idle_leader());
        match (leading.and_then(|group| self.next_move(group)), &mut self.group) {
            (Some(Move::Seat(id, seat)), Some(group)) => group.append(Command::Seat(id, seat))?,
            (Some(Move::Transfer(id)), Some(group)) => group.transfer(id),
            _ => {}
        }
        Ok(())
    }

    pub(super) fn seat_for(&self, region: RegionId, role: Role) -> Seat {
        let member = self.facts.members.iter().find(|(member, _)| *member == region);
        Seat { region, since: member.and_then(|(_, since)| *since), role }
    }

    fn next_move(&self, group: &Group) -> Option<Move> {
        let snapshot = group.snapshot();
        let has_left = !self.participates(self.own.region);
        // A region knows the members only if it has applied every agreed change.
        let knows_members = self.facts.shown.descends(&snapshot.frontier)
            && (self.facts.is_ready || has_left)
            && !self.is_witness();
        if !knows_members {
            let is_stuck = !self.facts.is_ready || self.due().is_none();
            return self.successor(group).filter(|_| is_stuck).map(Move::Transfer);
        }
        let voters = self.wanted_voters(group);
        let mut heard = self.participants().filter_map(|it| Some((self.id_of(it)?, it)));
        if snapshot.seats.len() < REGIONS_MAX
            && let Some((id, region)) = heard.find(|(id, _)| !snapshot.seats.contains_key(id))
        {
            return Some(Move::Seat(id, Some(self.seat_for(region, Role::Learner))));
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
            return self.successor(group).filter(|it| voters.contains(it)).map(Move::Transfer);
        }
        Some(Move::Seat(id, seat))
    }

    /// True if a majority of voters is reachable once `id` has `role`.
    fn keeps_majority(&self, group: &Group, id: VoterId, role: Role) -> bool {
        let seats = group.snapshot().seats.iter();
        let voters =
            seats.filter(|(it, seat)| Role::Voter == if **it == id { role } else { seat.role });
        let heard = voters.clone().filter(|(it, seat)| self.id_of(seat.region) == Some(**it));
        2 * heard.count() > voters.count()
    }

    fn wanted_voters(&self, group: &Group) -> Vec<VoterId> {
        let snapshot = group.snapshot();
        let able = snapshot.seats.iter().filter(|(id, seat)| {
            self.is_current(**id, seat) && (seat.role == Role::Voter || self.is_fit(group, **id))
        });
        let able: Vec<_> = able.map(|(id, _)| *id).collect();
        if self.participants().count() < MAJORITY_VOTERS_MIN {
            let mut heard = self.members().filter_map(|region| self.id_of(region));
            vec![heard.find(|id| able.contains(id)).unwrap_or(self.own.id)]
        } else if able.len() < MAJORITY_VOTERS_MIN
            && snapshot.voters().count() == 1
            && able.contains(&self.own.id)
        {
            vec![self.own.id]
        } else {
            able
        }
    }

    /// True if the seat's region still takes part and is not known to have another id.
    fn is_current(&self, id: VoterId, seat: &Seat) -> bool {
        self.participates(seat.region) && self.id_of(seat.region).is_none_or(|it| it == id)
    }

    /// True if the peer is reachable, holds the log, and is a witness or a working member.
    fn is_fit(&self, group: &Group, id: VoterId) -> bool {
        let Some(seat) = group.snapshot().seats.get(&id) else { return false };
        let works = self.report_of(seat.region).is_some_and(|report| {
            let has_joined = seat.since.is_none_or(|since| report.catalog.contains(&since));
            report.stream.is_none() || report.is_settled && has_joined
        });
        works && self.id_of(seat.region) == Some(id) && group.is_caught_up(id)
    }

    /// Returns the first other voter that holds data and has applied every agreed change.
    fn successor(&self, group: &Group) -> Option<VoterId> {
        let snapshot = group.snapshot();
        let agreed = snapshot.frontier.iter().filter(|(replica, _)| replica.is_agreed()).collect();
        let fit = snapshot.voters().filter(|(id, region)| {
            let report = self.report_of(*region).filter(|report| report.stream.is_some());
            self.is_fit(group, *id) && report.is_some_and(|it| it.catalog.descends(&agreed))
        });
        let place = |region| self.members().position(|it| it == region).unwrap_or(usize::MAX);
        fit.min_by_key(|(_, region)| (place(*region), *region)).map(|(id, _)| id)
    }
}
