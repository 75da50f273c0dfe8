//! An attempt [relays](crate::server::relay) one request to one member, and tells how far it got.
//!
//! A tunnel carries one request at a time. Afterwards its worker keeps it for any client.

use core::cell::RefCell;
use core::future::pending;
use core::time::Duration;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use tokio::time::timeout;
use tombolo_protocol::TunnelClient;
use tombolo_tls::HandshakeSide;

use super::member::{Health, Member, Probed};
use crate::http::upstream::{Socket, Upstream, Upstreams};
use crate::server::api::RequestHead;
use crate::server::relay::{self, Cancelled, NextHop, Unanswered};
use crate::server::tunnel::headers::{Readiness, Status};

/// The longest time for which an unused tunnel is kept.
const IDLE_TIMEOUT: Duration = Duration::from_mins(1);
const SILENT: &str = "it is silent";

thread_local! {
    /// This worker's idle tunnels, by the time for which they are kept. A worker serves only one listener.
    static IDLE: RefCell<BTreeMap<Duration, Rc<Upstreams>>> = RefCell::default();
}

pub(super) struct RelayAttempt<'a> {
    pub(super) member: &'a Arc<Member>,
    /// The members that would be tried next.
    pub(super) next: &'a [Arc<Member>],
    pub(super) head: RequestHead<'a>,
    pub(super) client: &'a TunnelClient,
    /// True if another member may get the request after this one has.
    pub(super) can_repeat: bool,
}

pub(super) enum AttemptError {
    /// No byte of the request has left.
    NotSent(String),
    /// The member has said that it has not begun the request.
    Declined(String),
    /// The space refuses outsiders, and the member has not begun the request.
    Refused,
    /// The member may have applied the request.
    Unanswered(String),
}

impl RelayAttempt<'_> {
    pub(super) async fn run(&self, payload: &mut Payload) -> Result<HttpResponse, AttemptError> {
        let Self { member, head, client, .. } = *self;
        let mark = member.mark(Some(client.clone())).map_err(not_sent)?;
        let (upstream, pool) = tokio::select! {
            biased;
            () = member.await_health(|health| health == Health::Silent) => return Err(not_sent(SILENT)),
            () = self.overtaken() => return Err(not_sent(SILENT)),
            tunnel = self.tunnel() => tunnel?,
        };
        let cancelled = cancelled(Arc::clone(member), &upstream.socket);
        let next_hop = NextHop { upstream, pool, uri: head.uri, mark, cancelled };
        let exchange = tokio::select! {
            biased;
            exchange = relay::send(next_hop, head, payload) => exchange,
            () = self.overtaken(), if self.can_repeat => Err(Unanswered(SILENT.to_owned())),
        };
        let exchange = exchange.map_err(|Unanswered(cause)| AttemptError::Unanswered(cause))?;
        match Status::read(exchange.headers()).map(|status| status.readiness) {
            None => Ok(exchange.into_response(payload)),
            Some(Readiness::Refusing) => Err(AttemptError::Refused),
            Some(readiness) => Err(AttemptError::Declined(readiness.text().to_owned())),
        }
    }

    /// Ends if the member gets late while another one serves.
    async fn overtaken(&self) {
        self.member.await_health(|health| health == Health::Late).await;
        if self.next.iter().all(|member| member.health() != Health::Serving) {
            pending::<()>().await;
        }
    }

    /// Returns an idle or a new tunnel, and the pool that keeps it afterwards.
    async fn tunnel(&self) -> Result<(Upstream, Rc<Upstreams>), AttemptError> {
        let member = self.member;
        if let Some(tunnel) = self.idle_tunnel() {
            return Ok(tunnel);
        }
        let full = || not_sent("this region has too many tunnels");
        let _turn = timeout(member.timeout(), member.dials.acquire()).await.map_err(|_| full())?;
        if let Some(tunnel) = self.idle_tunnel() {
            return Ok(tunnel);
        }
        let listener = self.head.connection.listener;
        let dialled = &member.tunnels.dialled[listener as usize];
        let open = dialled.try_open().or_else(|| {
            IDLE.with_borrow(|all| all.values().for_each(|idle| idle.close_oldest()));
            dialled.try_open()
        });
        let open = open.ok_or_else(full)?;
        let key = member.probed.borrow().key;
        let Probed { socket, status, .. } = member.dial(listener).await.map_err(not_sent)?;
        match status.readiness {
            Readiness::Serving | Readiness::Impaired => {
                Ok((Upstream { socket, key, open }, idle_tunnels(&status)))
            }
            Readiness::Refusing => Err(AttemptError::Refused),
            Readiness::Unavailable(cause) => Err(AttemptError::NotSent(cause)),
        }
    }

    fn idle_tunnel(&self) -> Option<(Upstream, Rc<Upstreams>)> {
        let probed = self.member.probed.borrow();
        // In doubt, the probe of a new tunnel keeps a write from getting an unknown outcome.
        let status = probed.status.as_ref().filter(|_| probed.health != Health::Late)?;
        let idle = idle_tunnels(status);
        Some((idle.take(probed.key)?, idle))
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is an argument of `map_err`")]
fn not_sent(cause: impl ToString) -> AttemptError {
    AttemptError::NotSent(cause.to_string())
}

fn idle_tunnels(status: &Status) -> Rc<Upstreams> {
    let lifetime = IDLE_TIMEOUT.min(relay::reuse_time(status.idle));
    IDLE.with_borrow_mut(|all| {
        Rc::clone(all.entry(lifetime).or_insert_with(|| Upstreams::new(lifetime)))
    })
}

fn cancelled(member: Arc<Member>, socket: &Socket) -> Cancelled {
    let tls = &member.tunnels.process.tls;
    let peer = match socket {
        Socket::Left(_) => None,
        Socket::Right(stream) => Some((HandshakeSide::Listener, &**stream)),
    };
    let distrusted = tls.distrusted(peer, tls.reloads());
    Box::pin(async move {
        tokio::select! {
            () = member.await_health(|health| health == Health::Silent) => SILENT,
            cause = member.tunnels.forbidden(member.space, member.region) => cause,
            _ = distrusted => "the settings of TLS no longer allow its tunnel",
            () = member.tunnels.shutdown.timed_out() => "this region is stopping",
        }
    })
}
