//! An outsider's knowledge of one member of a space, and its tunnels there.

use core::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use core::time::Duration;
use std::io;
use std::sync::Arc;

use actix_web::http::header::{self, HeaderMap, HeaderValue};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use tombolo_causality::RegionId;
use tombolo_protocol::{TunnelClient, TunnelMark};
use tombolo_region::TunnelEndpoint;
use tombolo_replication::space::SpaceId;
use tombolo_settings::PeerAddress;
use tombolo_tls::Accepted;

use crate::http::route::ListenerKind;
use crate::http::upstream::Socket;
use crate::server::listener::set_options;
use crate::server::relay::{self, Mark};
use crate::server::tunnel::Tunnels;
use crate::server::tunnel::headers::{Readiness, Status, encode_mark};

/// The most tunnels to one member that are being opened at once.
const TUNNEL_DIALS_MAX: usize = 64;

/// The source of [`ProbeSummary::key`].
static KEYS: AtomicU64 = AtomicU64::new(0);

#[derive(Debug)]
pub(super) struct Member {
    pub(super) space: SpaceId,
    pub(super) region: RegionId,
    pub(super) address: PeerAddress,
    pub(super) tunnels: Arc<Tunnels>,
    pub(super) probed: watch::Sender<ProbeSummary>,
    /// Each request sets it, and each probe clears it.
    pub(super) is_used: AtomicBool,
    /// True if the last request went here first.
    pub(super) is_chosen: AtomicBool,
    pub(super) dials: Semaphore,
    endpoint: TunnelEndpoint,
}

/// The result of the probes.
#[derive(Debug)]
pub(super) struct ProbeSummary {
    pub(super) health: Health,
    /// The shortest round trip since the probes' tunnel was opened. Load does not change it.
    pub(super) round_trip: Duration,
    /// The last answer.
    pub(super) status: Option<Status>,
    /// The key of the idle tunnels that are still fit for use.
    pub(super) key: u64,
}

/// The best comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Health {
    Serving,
    Impaired,
    /// The first probe is under way.
    Unknown,
    /// It declines requests or connections.
    Down,
    /// A probe is overdue.
    Late,
    /// No answer is expected any more.
    Silent,
}

/// A tunnel with the member's answer to a probe.
pub(super) struct Probed {
    pub(super) socket: Socket,
    pub(super) status: Status,
    pub(super) round_trip: Duration,
}

impl Member {
    pub(super) fn new(
        space: SpaceId,
        region: RegionId,
        address: &PeerAddress,
        tunnels: &Arc<Tunnels>,
    ) -> Self {
        Self {
            space,
            region,
            address: address.clone(),
            tunnels: Arc::clone(tunnels),
            probed: watch::Sender::new(ProbeSummary {
                health: Health::Unknown,
                round_trip: Duration::MAX,
                status: None,
                key: new_key(),
            }),
            is_used: AtomicBool::new(true),
            is_chosen: AtomicBool::new(false),
            dials: Semaphore::new(TUNNEL_DIALS_MAX),
            endpoint: TunnelEndpoint::new(space, region, address, tunnels.process.tls.clone()),
        }
    }

    pub(super) fn health(&self) -> Health {
        self.probed.borrow().health
    }

    /// Waits for a health that `is_awaited` accepts.
    pub(super) async fn await_health(&self, is_awaited: fn(Health) -> bool) {
        // The sender lives as long as `self`.
        self.probed.subscribe().wait_for(|probed| is_awaited(probed.health)).await.ok();
    }

    pub(super) fn url(&self, listener: ListenerKind) -> Option<String> {
        let probed = self.probed.borrow();
        probed.status.as_ref()?.urls[listener as usize].as_ref().map(ToString::to_string)
    }

    /// Returns the time after which the member counts as silent.
    pub(super) fn timeout(&self) -> Duration {
        let replication = &self.tunnels.settings.replication;
        replication.silence_max + replication.forward_timeout
    }

    /// Opens a tunnel. Its first probe shows that both sides accept each other, before any request is sent.
    pub(super) async fn dial(&self, listener: ListenerKind) -> io::Result<Probed> {
        let greet = async |accepted: Accepted<_>| {
            let socket = match accepted {
                Accepted::Plain(stream) => Socket::Left(stream),
                Accepted::Tls(stream) => Socket::Right(stream),
            };
            let stream = match &socket {
                Socket::Left(stream) => stream,
                Socket::Right(stream) => stream.get_ref().0,
            };
            set_options(stream, self.tunnels.settings.http.stall_timeout);
            self.probe(socket).await
        };
        Box::pin(self.endpoint.dial(listener.into(), self.timeout(), greet)).await
    }

    pub(super) async fn probe(&self, mut socket: Socket) -> io::Result<Probed> {
        let began = Instant::now();
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, HeaderValue::from_static("tunnel"));
        let answer = relay::ask(&mut socket, headers, self.mark(None)?).await?;
        let status = Status::read(&answer.headers);
        let mut status = status.ok_or_else(|| io::Error::other("it takes no tunnels"))?;
        // Nobody would check the credentials of this region's clients.
        if self.tunnels.settings.security.tokens
            && !status.has_tokens
            && status.readiness.takes_requests()
        {
            status.readiness = Readiness::Unavailable("its security.tokens is off".to_owned());
        }
        Ok(Probed { socket, status, round_trip: began.elapsed() })
    }

    /// Returns the mark of a request for this member. A probe has no client.
    pub(super) fn mark(&self, client: Option<TunnelClient>) -> io::Result<Mark> {
        let settings = &self.tunnels.settings;
        let mark = TunnelMark {
            cluster: settings.cluster.id.as_str().to_owned(),
            space: self.space,
            from: settings.region.name,
            to: self.region,
            client,
        };
        encode_mark(&mark)
    }
}

pub(super) fn new_key() -> u64 {
    KEYS.fetch_add(1, Ordering::Relaxed)
}
