//! The world sends client requests to regions and checks the replies.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId};
use tombolo_replication::Consistency;
use tombolo_replication::request::ErrorCode;

use super::World;
use super::operators::OPERATOR;
use crate::clients::{PendingRequest, definition};
use crate::coverage::{FaultKind, PathKind};
use crate::events::ObservedEvent;
use crate::invariant::Invariant;
use crate::network::RegionIndex;
use crate::region::{ProcessState, SimulatedRegion};
use crate::request::{ClientOperation, Request, SimulatedReply};
use crate::scheduled_event::ScheduledEvent;

const CLIENT_TIMEOUT_US: u64 = 5_000_000;

impl World {
    pub(super) fn client(&mut self, index: usize) {
        if self.clients[index].pending.is_some() || self.healed {
            return;
        }
        let request = if index == 0 && !self.tables_left.is_empty() {
            let table = self.tables_left.last().copied().unwrap_or(0);
            let Some(command) = definition(table) else { return };
            let kind = ClientOperation::ClusterCommand(command);
            let consistency = Consistency::Eventual;
            self.clients[0].request(PendingRequest { number: 0, kind, consistency, retries: 0 })
        } else if self.director.is_quiet {
            return;
        } else {
            self.clients[index].next(&mut self.env)
        };
        self.send(index, request);
    }

    pub(super) fn send(&mut self, client: usize, request: Request) {
        let region = self.clients[client].region;
        let kind = &request.kind;
        let name = self.regions[region].name;
        self.env.log(|| format!("client {client} asks {name}: {kind:?}"));
        self.recorder.record_request(self.env.now_us, name, &request);
        let number = request.number;
        let at_us = self.env.now_us + CLIENT_TIMEOUT_US;
        self.env.queue.schedule(at_us, ScheduledEvent::Timeout { client, number });
        self.dispatch(region, request);
    }

    pub(super) fn dispatch(&mut self, region: RegionIndex, request: Request) {
        self.note_request(request.client, request.number);
        let ProcessState::Open(machine, opened) = &self.regions[region].state else {
            let client = request.client;
            let number = request.number;
            let reply = SimulatedReply::Unreachable;
            return self.handles.events.push(ObservedEvent::Replied { client, number, reply });
        };
        machine.run(Arc::clone(&opened.api).handle(request));
    }

    pub(super) fn timeout(&mut self, client: usize, number: u64) {
        let waits = self.clients[client].pending.as_ref().is_some_and(|p| p.number == number);
        if waits {
            self.recorder.record_reply(self.env.now_us, client, &SimulatedReply::Unknown);
            self.unanswered(client);
        }
    }

    /// Retries an unanswered request if that is safe. Otherwise the client moves on.
    pub(super) fn unanswered(&mut self, client: usize) {
        match self.clients[client].retry(&mut self.env) {
            Some(request) => self.send(client, request),
            None => self.schedule_client(client),
        }
    }

    pub(super) fn schedule_client(&mut self, client: usize) {
        let think_us = self.env.plan.think_ms * 1_000;
        // The tables come first.
        let defines = client == 0 && !self.tables_left.is_empty();
        let think_us =
            if defines { 10_000 } else { think_us / 2 + self.env.random.below(think_us + 1) };
        self.env.queue.schedule(self.env.now_us + think_us, ScheduledEvent::Client { client });
    }

    pub(super) fn on_reply(&mut self, client: usize, number: u64, reply: SimulatedReply) {
        if let SimulatedReply::Wrote { dot, .. } = &reply {
            self.note_acknowledgement(*dot);
        }
        match client {
            super::promotion::PROMOTER => {}
            OPERATOR => self.on_operator_reply(number, &reply),
            crate::strategies::CLIENT => self.on_workload_reply(number, reply),
            client => self.on_client_reply(client, number, reply),
        }
    }

    /// Truncates a client's session at `ends`, so that it no longer requires the lost changes.
    pub(super) fn truncate_session(&mut self, client: usize, ends: &BTreeMap<ReplicaId, u64>) {
        let Some(requester) = self.clients.get(client) else { return };
        for (replica, end) in ends {
            let seen = requester.written.get(replica).max(requester.read.get(replica));
            let mut dots = (*end + 1..=seen).map(|seq| Dot::new(*replica, seq));
            if let Some(dot) = dots.find(|dot| self.is_everywhere(dot)) {
                let detail = format!(
                    "the session of client {client} dropped {dot}, although all regions have it"
                );
                self.env.violations.push(Invariant::I7.violated(detail));
            }
        }
        let requester = &mut self.clients[client];
        requester.session.truncate(ends);
        requester.written.truncate(ends);
        requester.read.truncate(ends);
    }

    /// Returns true if all running members have applied the change. One held only by an unreachable region
    /// may be given up and reappear.
    fn is_everywhere(&self, dot: &Dot) -> bool {
        let mut views = self.members().filter_map(SimulatedRegion::view).peekable();
        self.env.oracle.survives(dot)
            && views.peek().is_some()
            && views.all(|view| view.vector().contains(dot))
    }

    pub(super) fn on_client_reply(&mut self, index: usize, number: u64, reply: SimulatedReply) {
        match reply {
            SimulatedReply::Stale => self.env.record_path(PathKind::RefusedStale),
            SimulatedReply::CatchingUp => self.env.record_path(PathKind::RefusedSilent),
            SimulatedReply::NotAMember => {
                self.env.record_path(PathKind::WriteOfRemovedRefused);
            }
            _ => {}
        }
        let refused = matches!(
            reply,
            SimulatedReply::Refused(_)
                | SimulatedReply::NothingToSettle
                | SimulatedReply::Stale
                | SimulatedReply::CatchingUp
                | SimulatedReply::StorageFull
                | SimulatedReply::Overloaded
                | SimulatedReply::NoSuchTable
                | SimulatedReply::NotAMember
        );
        if refused {
            self.refused.insert((index, number));
        }
        let pending = self.clients[index].pending.as_ref();
        let Some(pending) = pending.filter(|pending| pending.number == number).cloned() else {
            return;
        };
        if self.env.plan.allows(FaultKind::AnswerLost)
            && self.env.random.one_in(self.env.plan.answer_lost_one_in)
        {
            self.env.coverage.fault(FaultKind::AnswerLost);
            return;
        }
        self.answered += 1;
        self.recorder.record_reply(self.env.now_us, index, &reply);
        self.env.log(|| format!("client {index} receives {reply:?}"));
        let client = &mut self.clients[index];
        match reply {
            SimulatedReply::Unknown | SimulatedReply::Unreachable => return self.unanswered(index),
            SimulatedReply::Read { context, vector, session, .. } => {
                if !vector.descends(&client.must_see(pending.consistency)) {
                    let detail = format!("client {index} read older data than it had seen before");
                    self.env.violations.push(Invariant::I7.violated(detail));
                }
                client.session = session;
                client.read.join(&context);
                if let ClientOperation::Read { table, key } = pending.kind {
                    client.remember_version(table, key, context);
                }
            }
            SimulatedReply::Wrote { dot, context, shown, repeated, session } => {
                let checked = self.env.oracle.check_answer(dot, &shown);
                self.env.check(checked);
                if repeated {
                    self.env.coverage.path(PathKind::Repeated);
                }
                client.session = session;
                client.written.learn(dot);
                client.read.join(&context);
                // The author holds the change. The client may have contacted another region.
                let names = &self.env.names;
                let author = names.iter().position(|name| *name == dot.replica.region);
                if let (Some(author), false) = (author, repeated) {
                    self.env.oracle.acknowledged(author, dot);
                }
            }
            // A pending definition reaches the other regions eventually.
            SimulatedReply::Ordered | SimulatedReply::Pending => {
                self.tables_left.pop();
            }
            SimulatedReply::NotAMember | SimulatedReply::CatchingUp => {
                client.reset_session(&mut self.env);
                self.recorder.end_session(index);
            }
            SimulatedReply::Refused(ErrorCode::VersionMismatch) => {
                self.env.coverage.path(PathKind::ConditionUnmet);
            }
            _ => {}
        }
        self.clients[index].pending = None;
        self.schedule_client(index);
    }
}
