//! The world sends client requests to regions and checks the replies.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId};
use tombolo_replication::Consistency;

use super::operating::OPERATOR;
use super::{Event, World};
use crate::clients::{Pending, definition};
use crate::coverage::{FaultKind, PathKind};
use crate::events::Happened;
use crate::invariant::Invariant;
use crate::network::RegionIndex;
use crate::region::{Region, Running};
use crate::request::{Reply, Request, What};

const CLIENT_WAITS_US: u64 = 5_000_000;

impl World {
    pub(super) fn client(&mut self, index: usize) {
        if self.clients[index].pending.is_some() {
            return;
        }
        if self.healed {
            return;
        }
        let request = if index == 0 && !self.tables_left.is_empty() {
            let table = self.tables_left.last().copied().unwrap_or(0);
            let Some(order) = definition(table) else { return };
            let (what, consistency) = (What::Order(order), Consistency::Eventual);
            self.clients[0].request(Pending { number: 0, what, consistency, retries: 0 })
        } else {
            self.clients[index].next(&mut self.around)
        };
        self.send(index, request);
    }

    pub(super) fn send(&mut self, client: usize, request: Request) {
        let (region, what) = (self.clients[client].region, &request.what);
        let name = self.regions[region].name;
        self.around.tell(|| format!("client {client} asks {name}: {what:?}"));
        self.recording.asks(self.around.now_us, name, &request);
        let number = request.number;
        let at_us = self.around.now_us + CLIENT_WAITS_US;
        self.around.queue.plan(at_us, Event::Timeout { client, number });
        let region = self.clients[client].region;
        self.ask(region, request);
    }

    /// Passes a request to a region.
    pub(super) fn ask(&mut self, region: RegionIndex, request: Request) {
        let Running::Open(machine, opened) = &self.regions[region].running else {
            let (client, number, reply) = (request.client, request.number, Reply::Unreachable);
            return self.with.events.push(Happened::Replied { client, number, reply });
        };
        machine.run(Arc::clone(&opened.api).ask(request));
    }

    pub(super) fn timeout(&mut self, client: usize, number: u64) {
        let waits = self.clients[client].pending.as_ref().is_some_and(|p| p.number == number);
        if waits {
            self.recording.told(self.around.now_us, client, &Reply::Unknown);
            self.unanswered(client);
        }
    }

    /// Retries an unanswered request if that is safe. Otherwise the client moves on.
    pub(super) fn unanswered(&mut self, client: usize) {
        match self.clients[client].again(&mut self.around) {
            Some(request) => self.send(client, request),
            None => self.thinks(client),
        }
    }

    pub(super) fn thinks(&mut self, client: usize) {
        let think_us = self.around.plan.think_ms * 1_000;
        // The tables come first.
        let defines = client == 0 && !self.tables_left.is_empty();
        let think_us =
            if defines { 10_000 } else { think_us / 2 + self.around.random.below(think_us + 1) };
        self.around.queue.plan(self.around.now_us + think_us, Event::Client { client });
    }

    pub(super) fn is_told(&mut self, client: usize, number: u64, reply: Reply) {
        match client {
            OPERATOR => self.operator_is_told(number, &reply),
            crate::strategies::CLIENT => self.workload_is_told(number, reply),
            client => self.replied(client, number, reply),
        }
    }

    /// Truncates a client's session at `ends`, so that it no longer requires the lost changes.
    pub(super) fn lets_go(&mut self, client: usize, ends: &BTreeMap<ReplicaId, u64>) {
        let Some(asker) = self.clients.get(client) else { return };
        for (replica, end) in ends {
            let seen = asker.written.get(replica).max(asker.read.get(replica));
            let mut dots = (*end + 1..=seen).map(|seq| Dot::new(*replica, seq));
            if let Some(dot) = dots.find(|dot| self.is_everywhere(dot)) {
                let detail = format!("client {client} is to forget {dot}, which all regions have");
                self.around.violations.push(Invariant::I7.broken(detail));
            }
        }
        let asker = &mut self.clients[client];
        asker.session.end_at(ends);
        asker.written.end_at(ends);
        asker.read.end_at(ends);
    }

    /// Returns true if all running members have applied the change. One held only by an unreachable region
    /// may be given up and reappear.
    fn is_everywhere(&self, dot: &Dot) -> bool {
        let mut views = self.members().filter_map(Region::view).peekable();
        self.around.truth.stands(dot)
            && views.peek().is_some()
            && views.all(|view| view.vector().contains(dot))
    }

    pub(super) fn replied(&mut self, index: usize, number: u64, reply: Reply) {
        match reply {
            Reply::Stale => self.around.path(PathKind::RefusedStale),
            Reply::CatchingUp => self.around.path(PathKind::RefusedSilent),
            Reply::Overloaded => self.around.path(PathKind::Overloaded),
            Reply::NotAMember => self.around.path(PathKind::WriteOfRemovedRefused),
            _ => {}
        }
        let refused = matches!(
            reply,
            Reply::Refused(_)
                | Reply::NothingToSettle
                | Reply::Stale
                | Reply::CatchingUp
                | Reply::StorageFull
                | Reply::Overloaded
                | Reply::NoSuchTable
                | Reply::NotAMember
        );
        if refused {
            self.refused.insert((index, number));
        }
        let pending = self.clients[index].pending.as_ref();
        let Some(pending) = pending.filter(|pending| pending.number == number).cloned() else {
            return;
        };
        if self.around.plan.allows(FaultKind::AnswerLost) && self.around.random.one_in(40) {
            self.around.coverage.fault(FaultKind::AnswerLost);
            return;
        }
        self.answered += 1;
        self.recording.told(self.around.now_us, index, &reply);
        self.around.tell(|| format!("client {index} is told: {reply:?}"));
        let client = &mut self.clients[index];
        match reply {
            Reply::Unknown | Reply::Unreachable => return self.unanswered(index),
            Reply::Read { context, vector, .. } => {
                if !vector.descends(&client.must_see(pending.consistency)) {
                    let detail = format!("client {index} was shown less than it had seen");
                    self.around.violations.push(Invariant::I7.broken(detail));
                }
                client.session.saw(&context);
                client.read.join(&context);
                if let What::Read { table, key } = pending.what {
                    client.has_seen(table, key, context);
                }
            }
            Reply::Wrote { dot, context, shown, repeated } => {
                let checked = self.around.truth.check_answer(dot, shown.as_deref());
                self.around.check(checked);
                if repeated {
                    self.around.coverage.path(PathKind::Repeated);
                }
                client.session.wrote(dot);
                client.session.saw(&context);
                client.written.learn(dot);
                client.read.join(&context);
                // The author holds the change. The client may have contacted another region.
                let names = &self.around.names;
                let author = names.iter().position(|name| *name == dot.replica.region);
                if let (Some(author), false) = (author, repeated) {
                    self.around.truth.acknowledged(author, dot);
                }
            }
            // A pending definition reaches the other regions eventually.
            Reply::Ordered | Reply::Pending => {
                self.tables_left.pop();
            }
            Reply::NotAMember | Reply::CatchingUp => {
                client.leaves(&mut self.around);
                self.recording.leaves(index);
            }
            Reply::Refused(tombolo_replication::leader::Refusal::VersionMismatch) => {
                self.around.coverage.path(PathKind::ConditionUnmet);
            }
            _ => {}
        }
        self.clients[index].pending = None;
        self.thinks(index);
    }
}
