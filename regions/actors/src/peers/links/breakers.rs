//! Each link has three circuit breakers: for replication, forwarding and quorums.
//!
//! The replication actor runs its own breaker and reports here. Its heartbeats detect silence for all three
//! paths, so the request breakers open even while no request is sent.

use parking_lot::Mutex;
use tombolo_causality::RegionId;
use tombolo_protocol::{Probe, RefusalCode, TokenRequest};
use tombolo_replication::circuit_breaker::{
    BreakerFault, BreakerHistory, BreakerState, Cause, RequestBreaker,
};

use crate::host::clock::wall_ms;
use crate::host::watch;
use crate::peers::connection::ConnectionError;

/// A kind of request with its own breaker and its own limit of requests in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestPath {
    /// Clients' requests, which may wait at the peer.
    Forwarding,
    /// Probes and the exchange of tokens, which the peer answers at once.
    Quorum,
}

impl RequestPath {
    pub(crate) const ALL: [Self; 2] = [Self::Forwarding, Self::Quorum];

    pub(crate) fn of(method: &str) -> Self {
        if matches!(method, Probe::METHOD | TokenRequest::METHOD) {
            Self::Quorum
        } else {
            Self::Forwarding
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Forwarding => "forwarding",
            Self::Quorum => "quorum",
        }
    }
}

/// One circuit breaker at one moment.
#[derive(Clone, Debug)]
pub struct BreakerStatus {
    /// The traffic that it guards: `replication`, `forwarding` or `quorum`.
    pub path: &'static str,
    /// Its state.
    pub state: BreakerState,
    /// Its present fault and its latest transitions.
    pub history: BreakerHistory,
}

#[derive(Debug)]
pub(crate) struct Breakers {
    peer: RegionId,
    replication: Mutex<BreakerHistory>,
    requests: [Mutex<(RequestBreaker, BreakerHistory)>; 2],
    outage: watch::Sender<Option<Cause>>,
}

impl Breakers {
    /// The breakers of a new link. Requests pass until something fails.
    pub(crate) fn new(peer: RegionId) -> Self {
        let now_ms = wall_ms();
        let unconnected = BreakerFault::new(Cause::Silence, "not connected yet");
        let closed = |_| Mutex::new((RequestBreaker::default(), BreakerHistory::new(now_ms, None)));
        Self {
            peer,
            replication: Mutex::new(BreakerHistory::new(now_ms, Some(unconnected))),
            requests: RequestPath::ALL.map(closed),
            outage: watch::Sender::new(None),
        }
    }

    /// Returns the reason why the breaker of `path` refuses requests, or `None` if it admits them.
    pub(crate) fn reason(&self, path: RequestPath) -> Option<String> {
        let (breaker, _) = &*self.requests[path as usize].lock();
        breaker.fault().map(|fault| fault.reason.clone())
    }

    /// Applies an event to the breaker of `path` and records the result.
    pub(crate) fn update(&self, path: RequestPath, event: impl FnOnce(&mut RequestBreaker)) {
        let fault = {
            let (breaker, history) = &mut *self.requests[path as usize].lock();
            event(breaker);
            if !history.record(wall_ms(), breaker.fault()) {
                return;
            }
            breaker.fault().cloned()
        };
        let peer = self.peer;
        let path = path.name();
        if let Some(BreakerFault { reason, .. }) = fault {
            tracing::info!(%peer, path, reason, "circuit breaker opened");
        } else {
            tracing::info!(%peer, path, "circuit breaker closed");
        }
    }

    pub(crate) fn update_both(&self, event: impl Fn(&mut RequestBreaker)) {
        for path in RequestPath::ALL {
            self.update(path, &event);
        }
    }

    /// The replication connection completed its handshake, or is heard again.
    pub(crate) fn link_up(&self) {
        self.update_both(RequestBreaker::link_up);
        self.record_link(None);
    }

    /// The replication connection fell silent, ended or could not be made.
    pub(crate) fn link_down(&self, fault: &BreakerFault) {
        self.update_both(|breaker| breaker.link_down(fault.clone()));
        self.record_link(Some(fault));
    }

    fn record_link(&self, fault: Option<&BreakerFault>) {
        self.replication.lock().record(wall_ms(), fault);
        let cause = fault.map(|fault| fault.cause);
        self.outage.send_if_modified(|outage| core::mem::replace(outage, cause) != cause);
    }

    /// Watches the cause for which the replication link is down.
    pub(crate) fn watch_outage(&self) -> watch::Receiver<Option<Cause>> {
        self.outage.subscribe()
    }

    /// All three breakers, given the `state` of the replication breaker.
    pub(crate) fn status(&self, state: BreakerState) -> [BreakerStatus; 3] {
        let [forwarding, quorum] = RequestPath::ALL.map(|path| {
            let (breaker, history) = &*self.requests[path as usize].lock();
            BreakerStatus { path: path.name(), state: breaker.state(), history: history.clone() }
        });
        let history = self.replication.lock().clone();
        [BreakerStatus { path: "replication", state, history }, forwarding, quorum]
    }
}

impl From<&ConnectionError> for BreakerFault {
    fn from(error: &ConnectionError) -> Self {
        let cause = match error {
            _ if error.is_silence() => Cause::Silence,
            ConnectionError::Refused { code: RefusalCode::Paused, .. }
            | ConnectionError::Refusing { code: RefusalCode::Paused, .. } => Cause::Paused,
            _ => Cause::Errors,
        };
        Self::new(cause, &error.to_string())
    }
}
