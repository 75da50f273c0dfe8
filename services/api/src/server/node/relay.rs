//! The relay passes a request to the same listener of the lease's holder, which checks its credential.
//!
//! It uses TLS if the client did, and trusts only the certificate that the holder has announced. It never repeats a
//! request. A header marks the request, so no node passes it on again.

use core::time::Duration;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use actix_web::http::header::{HeaderName, HeaderValue};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::either::Either;
use tombolo_actors::{Nodes, SubmitError};
use tombolo_storage::NodeRecord;

use super::DRAIN_TIMEOUT;
use super::exchange::Exchange;
use crate::http::connections::{ClientConnection, Connections, Relayed};
use crate::http::route::{ListenerKind, Route};
use crate::http::upstream::{Socket, Upstream, Upstreams};
use crate::problem::Problem;
use crate::server::api::RequestHead;
use crate::server::listener::{HEAD_TIMEOUT, set_options};

/// Its value has the holder's relay key; the sender's name, process id and bound address; and the client's address.
pub(in crate::server) static RELAY: HeaderName = HeaderName::from_static("tombolo-relay");

/// The longest time for which an unused connection to the holder is kept.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// The state that all relays of a process share.
#[derive(Debug)]
pub(in crate::server) struct Relays {
    /// The connections to API listeners and to admin listeners.
    pub(in crate::server) connections: [Arc<Connections>; 2],
    pub(in crate::server) is_stopping: watch::Sender<bool>,
}

/// The relay of one space.
#[derive(Debug)]
pub(in crate::server) struct Relay {
    pub(in crate::server) nodes: Arc<Nodes>,
    pub(in crate::server) own: NodeRecord,
    pub(in crate::server) relays: Arc<Relays>,
}

impl Relays {
    pub(in crate::server) fn new(connections_max: [usize; 2]) -> Arc<Self> {
        let connections = connections_max.map(Connections::new);
        Arc::new(Self { connections, is_stopping: watch::Sender::new(false) })
    }
}

impl Relay {
    /// Returns the holder's response.
    pub(super) async fn pass_on(
        &self,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        let holder = self.nodes.holder().ok_or(Problem::Takeover)?;
        let nodes = Arc::clone(&self.nodes);
        let id = holder.id;
        let client = head.connection;
        let mut is_stopping = self.relays.is_stopping.subscribe();
        let mut cancelled = Box::pin(async move {
            let stopped = async {
                is_stopping.wait_for(|it| *it).await.ok();
                sleep(DRAIN_TIMEOUT).await;
            };
            tokio::select! {
                () = nodes.deposed(id) => "it lost the lease",
                () = stopped => "this node is stopping",
            }
        });
        let unreachable = |cause| Problem::HolderUnreachable { node: holder.name.clone(), cause };
        // The holder must not close a connection just as a write is sent.
        let lifetime = IDLE_TIMEOUT.min(self.nodes.settings().http.keep_alive / 2);
        let idle = Rc::clone(client.upstreams.get_or_init(|| Upstreams::new(lifetime)));
        let upstream = if let Some(upstream) = idle.take(id) {
            upstream
        } else {
            let connections =
                &self.relays.connections[usize::from(client.listener == ListenerKind::Admin)];
            let open = connections.try_open().ok_or(SubmitError::Overloaded)?;
            let socket = tokio::select! {
                socket = self.connect(&holder, client) => socket.map_err(unreachable)?,
                cause = &mut cancelled => return Err(unreachable(cause.to_owned())),
            };
            Upstream { socket, holder: id, open }
        };
        let mut sent = actix_http::RequestHead::default();
        (sent.method, sent.uri, sent.headers) =
            (head.method.clone(), head.sent_uri.clone(), head.headers.clone());
        sent.headers.insert(RELAY.clone(), self.mark(&holder, client).map_err(unreachable)?);
        let exchange = tokio::select! {
            biased;
            exchange = Exchange::begin(upstream, sent, payload) => exchange.map_err(|error| error.to_string()),
            cause = &mut cancelled => Err(cause.to_owned()),
        };
        let is_read = || {
            head.method.is_safe()
                || matches!(
                    Route::parse(head.uri.path(), client.listener),
                    Some(Route::Reads | Route::Export)
                )
        };
        match exchange {
            Ok(exchange) => Ok(exchange.into_response(payload, idle, cancelled)),
            Err(cause) if is_read() => Err(unreachable(cause)),
            Err(cause) => Err(Problem::HolderUnanswered { node: holder.name.clone(), cause }),
        }
    }

    async fn connect(
        &self,
        holder: &NodeRecord,
        client: &ClientConnection,
    ) -> Result<Socket, String> {
        let address =
            if client.listener == ListenerKind::Admin { &holder.admin } else { &holder.api };
        let connected = async {
            let stream = self.nodes.connect(address).await?;
            set_options(&stream, self.nodes.settings().http.stall_timeout);
            if !client.is_tls {
                return Ok(Either::Left(stream));
            }
            let fingerprint =
                holder.certificate.clone().ok_or_else(|| io::Error::other("it serves no TLS"))?;
            timeout(HEAD_TIMEOUT, tombolo_tls::connect_pinned(stream, fingerprint))
                .await?
                .map(Either::Right)
        };
        connected.await.map_err(|error: io::Error| format!("cannot connect to {address}: {error}"))
    }

    fn mark(&self, holder: &NodeRecord, client: &ClientConnection) -> Result<HeaderValue, String> {
        let NodeRecord { name, pid, .. } = &self.own;
        let from = client.from().map_or("-".to_owned(), |it| it.to_string());
        let mark = format!("{} {name} {pid} {} {from}", holder.relay_key, client.own_host());
        HeaderValue::try_from(mark).map_err(|error| error.to_string())
    }
}

/// Reads the header of a relayed request, unless it is meant for another process than the one with `relay_key`.
pub(in crate::server) fn read_mark(mark: &HeaderValue, relay_key: u64) -> Option<Relayed> {
    let mut words = mark.to_str().ok()?.split(' ');
    words.next().filter(|key| key.parse() == Ok(relay_key))?;
    Some(Relayed {
        node: words.next()?.to_owned(),
        pid: words.next()?.parse().ok()?,
        own_host: words.next()?.parse().ok()?,
        from: words.next()?.parse().ok(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_needs_the_key_and_may_have_further_words() {
        let read = |text| read_mark(&HeaderValue::from_static(text), 7);
        let Relayed { node, pid, own_host, from } = read("7 b 12 0.0.0.0 [::1]:9 later").unwrap();
        assert_eq!(format!("{node} {pid} {own_host} {from:?}"), "b 12 0.0.0.0 Some([::1]:9)");
        assert_eq!(read("7 b 12 0.0.0.0 -").unwrap().from, None);
        for refused in ["8 b 12 0.0.0.0 -", "7 b 12", ""] {
            assert!(read(refused).is_none(), "{refused}");
        }
    }
}
