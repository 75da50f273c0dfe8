//! This module tracks a connection's unanswered requests and reports their outcomes to the circuit breakers.
//!
//! A request stays until its answer or its timeout, even if its caller has left. So the slowest peer of a
//! quorum is judged too, and its limit of requests in flight holds.

use std::collections::BTreeMap;

use tombolo_protocol::{Forward, Forwarded};
use tombolo_replication::circuit_breaker::{BreakerFault, Cause, RequestBreaker};
use tombolo_replication::timeouts::PROGRESS_BYTES;

use super::{ForwardError, ForwardReply, ForwardRequest, HEALTH_CHECK, INTERNAL_ERROR, UNKNOWN};
use crate::host::clock::ms;
use crate::peers::links::{Breakers, ForwardJob, ReplySlot, RequestPath};

/// A connection is given up once its health check has taken this many times the limit for slowness.
const STALLED_FACTOR: u64 = 3;

#[derive(Debug)]
struct SentRequest {
    path: RequestPath,
    at_ms: u64,
    timeout_ms: u64,
    /// The time that its body may need on the slowest link that still counts as alive.
    upload_ms: u64,
    caller: ReplySlot,
}

/// The unanswered requests of one connection. Dropping it fails them all.
#[derive(Debug)]
pub(super) struct InFlight<'a> {
    breakers: &'a Breakers,
    /// A probe or a health check that takes longer is slow.
    slow_ms: u64,
    last_request: u64,
    /// The highest number that the peer has answered. It has read all requests up to that one.
    last_answered: u64,
    /// True if the connection is new, or a request that counts for a breaker has followed the last health check.
    needs_check: bool,
    requests: BTreeMap<u64, SentRequest>,
    /// The number of the unanswered health check, and when it was sent.
    check: Option<(u64, u64)>,
    /// The last time that a large body held up the connection. Waiting behind one is not slowness.
    transfer_at_ms: u64,
    /// Bytes read from the connection up to the last whole answer or the last sign of progress.
    read_bytes: u64,
}

impl<'a> InFlight<'a> {
    pub(super) fn new(breakers: &'a Breakers, slow_ms: u64) -> Self {
        let requests = BTreeMap::new();
        Self {
            breakers,
            slow_ms,
            last_request: 0,
            last_answered: 0,
            needs_check: true,
            requests,
            check: None,
            transfer_at_ms: 0,
            read_bytes: 0,
        }
    }

    /// Registers a request and returns its frame, unless its caller has left.
    pub(super) fn send(&mut self, now_ms: u64, job: ForwardJob) -> Option<Forward> {
        let ForwardJob {
            request: ForwardRequest { method, target, headers, body, timeout },
            caller,
        } = job;
        if caller.has_left() {
            return None;
        }
        self.last_request += 1;
        self.needs_check |= caller.feeds_breaker();
        let request = self.last_request;
        let timeout_ms = ms(timeout);
        let upload_ms = (body.len() / PROGRESS_BYTES) as u64 * self.slow_ms;
        let sent = SentRequest {
            path: RequestPath::of(&method),
            at_ms: now_ms,
            timeout_ms,
            upload_ms,
            caller,
        };
        self.requests.insert(request, sent);
        Some(Forward { request, timeout_ms, method, target, headers, body })
    }

    /// Registers a health check and returns its frame, unless the last one is unanswered or the connection is idle.
    pub(super) fn send_check(&mut self, now_ms: u64) -> Option<Forward> {
        if self.check.is_some() || self.is_idle() {
            return None;
        }
        self.last_request += 1;
        self.needs_check = false;
        self.check = Some((self.last_request, now_ms));
        self.breakers.update_both(|breaker| breaker.check_sent(now_ms));
        Some(Forward {
            request: self.last_request,
            timeout_ms: STALLED_FACTOR * self.slow_ms,
            method: HEALTH_CHECK.to_owned(),
            target: "/".to_owned(),
            headers: Vec::new(),
            body: Vec::new(),
        })
    }

    /// Judges an answer and hands it to its caller. `read_bytes` is the connection's total.
    pub(super) fn receive(&mut self, now_ms: u64, read_bytes: u64, answer: Forwarded) {
        self.note_download(now_ms, read_bytes);
        self.read_bytes = read_bytes;
        let Forwarded { request, status, headers, body } = answer;
        self.last_answered = self.last_answered.max(request);
        if let Some((_, at_ms)) = self.check.take_if(|(check, _)| *check == request) {
            if self.waited_ms(now_ms, at_ms) > self.slow_ms {
                self.record_late_check(now_ms);
            } else {
                self.breakers.update_both(RequestBreaker::check_passed);
            }
            return;
        }
        // A request that timed out was judged then.
        let Some(sent) = self.requests.remove(&request) else { return };
        let took_ms = self.waited_ms(now_ms, sent.at_ms);
        if sent.caller.feeds_breaker() {
            self.breakers.update(sent.path, |breaker| {
                if status == INTERNAL_ERROR {
                    breaker.failed(
                        now_ms,
                        BreakerFault::new(Cause::Errors, "the peer answers with status 500"),
                    );
                } else if sent.path == RequestPath::Quorum && took_ms > self.slow_ms {
                    let reason = format!("quorum reads are slow: the last took {took_ms} ms");
                    breaker.failed(now_ms, BreakerFault::new(Cause::Slowness, &reason));
                } else {
                    breaker.succeeded();
                }
            });
        }
        let is_unknown = status == UNKNOWN && headers.is_empty() && body.is_empty();
        let reply = ForwardReply { status, headers, body };
        sent.caller.answer(if is_unknown { Err(ForwardError::Unanswered) } else { Ok(reply) });
    }

    /// Expires requests and judges an overdue health check.
    pub(super) fn tick(&mut self, now_ms: u64, read_bytes: u64) {
        self.note_download(now_ms, read_bytes);
        if self.requests.values().any(|sent| now_ms < sent.at_ms + sent.upload_ms) {
            self.transfer_at_ms = now_ms;
        }
        let has_expired =
            |_: &u64, sent: &mut SentRequest| now_ms.saturating_sub(sent.at_ms) > sent.timeout_ms;
        for (_, sent) in self.requests.extract_if(.., has_expired) {
            // A client with a short timeout must not open the breaker for all others.
            if sent.timeout_ms >= self.slow_ms && sent.caller.feeds_breaker() {
                let fault = BreakerFault::new(Cause::Silence, "requests to the peer time out");
                self.breakers.update(sent.path, |breaker| breaker.failed(now_ms, fault));
            }
        }
        if self.check_waited_ms(now_ms) > self.slow_ms {
            self.record_late_check(now_ms);
        }
    }

    /// Returns true if this connection has stalled, regardless of the replication link.
    pub(super) fn is_stalled(&self, now_ms: u64) -> bool {
        self.check_waited_ms(now_ms) > STALLED_FACTOR * self.slow_ms
    }

    /// Returns true if no request awaits its answer.
    pub(super) fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Returns true if the peer is known to have read every request that awaits its answer.
    pub(super) fn have_all_arrived(&self) -> bool {
        self.requests.last_key_value().is_none_or(|(last, _)| *last <= self.last_answered)
    }

    /// Returns true if the peer has ever answered on this connection.
    pub(super) fn was_answered(&self) -> bool {
        self.read_bytes > 0
    }

    /// Returns true if no health check is needed, no request is in flight, and both breakers are closed.
    fn is_idle(&self) -> bool {
        !self.needs_check
            && self.requests.is_empty()
            && RequestPath::ALL.iter().all(|path| self.breakers.reason(*path).is_none())
    }

    fn note_download(&mut self, now_ms: u64, read_bytes: u64) {
        if read_bytes - self.read_bytes >= PROGRESS_BYTES as u64 {
            (self.transfer_at_ms, self.read_bytes) = (now_ms, read_bytes);
        }
    }

    fn waited_ms(&self, now_ms: u64, sent_at_ms: u64) -> u64 {
        now_ms.saturating_sub(sent_at_ms.max(self.transfer_at_ms))
    }

    fn check_waited_ms(&self, now_ms: u64) -> u64 {
        self.check.map_or(0, |(_, at_ms)| self.waited_ms(now_ms, at_ms))
    }

    fn record_late_check(&self, now_ms: u64) {
        let reason = format!("the peer is slow: a health check took more than {} ms", self.slow_ms);
        let fault = BreakerFault::new(Cause::Slowness, &reason);
        self.breakers.update_both(|breaker| breaker.trip(now_ms, fault.clone()));
    }
}

#[cfg(test)]
mod tests;
