//! Regions push a changed token to all peers, and pull each peer's changes every 600 ms.
//!
//! Pulling passes on what a peer has heard from others, so a revocation gets around a cut link. Both use the
//! forwarding connection, on the path of probes, so neither waits behind a backlog or behind clients.

use core::time::Duration;
use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use tokio::time::{sleep_until, timeout};
use tombolo_causality::RegionId;
use tombolo_protocol::{TokenReply, TokenRequest};
use tombolo_replication::access::{PeerTokens, Token, TokenPull};

use super::{ExchangeProgress, KnownTokens, Tokens};
use crate::host::clock::{random, wall_ms};
use crate::host::supervisor::spawn;
use crate::peers::forwarding::{
    ForwardAnswer, ForwardHandler, ForwardReply, ForwardRequest, NOT_DONE,
};
use crate::peers::links::Link;

/// The interval of pulls from a peer that has nothing more. A revocation must pass two pulls within 2 s.
const PULL_INTERVAL: Duration = Duration::from_millis(600);

/// The timeout for a page of tokens, which may be large.
const PULL_TIMEOUT: Duration = Duration::from_secs(10);

const ANSWERED: u16 = 200;

impl Tokens {
    /// Pulls from every member, once tokens are in use.
    pub(crate) async fn exchange(self: Arc<Self>) {
        // The sender lives as long as this task.
        self.progress.subscribe().wait_for(|it| it.is_active).await.ok();
        let mut pulled = BTreeSet::new();
        loop {
            let links = self.links.all();
            for link in &links {
                // A member that is added again has a new link.
                if pulled.insert((link.peer, link.since)) {
                    spawn(Arc::clone(&self).pull(Arc::clone(link)));
                }
            }
            self.check_outdated();
            sleep_until(self.links.cadence.next_tick(PULL_INTERVAL)).await;
        }
    }

    /// Waits until every peer has been asked once. A region that was down then knows the revocations that it
    /// has missed before it serves, unless it is cut off.
    pub(crate) async fn await_first_pulls(&self, wait: Duration) {
        let is_over = |it: &ExchangeProgress| {
            !it.is_active || self.links.all().iter().all(|link| it.peers.contains_key(&link.peer))
        };
        timeout(wait, self.progress.subscribe().wait_for(is_over)).await.ok();
    }

    async fn pull(self: Arc<Self>, link: Arc<Link>) {
        let mut pull = self.begin_pull();
        while !link.has_ended() {
            let body = ask(&link, &TokenRequest::Pull(pull.cursor()), PULL_TIMEOUT).await;
            let reply = body.and_then(|body| {
                let invalid = |error: &_| tracing::warn!(peer = %link.peer, %error, "invalid tokens from a peer");
                TokenReply::decode(&body).inspect_err(invalid).ok()
            });
            let result = match reply {
                Some(TokenReply { process, is_outdated, page }) => {
                    let (tokens, progress) = pull.receive(process, is_outdated, page);
                    self.join(&tokens);
                    if progress == PeerTokens::Missing {
                        continue;
                    }
                    progress
                }
                None => PeerTokens::Missing,
            };
            self.record(link.peer, result);
            sleep_until(self.links.cadence.next_tick(PULL_INTERVAL)).await;
        }
    }

    fn begin_pull(&self) -> TokenPull {
        let known = self.known.load();
        let now_ms = wall_ms();
        let valid = known.set.iter().filter(|it| it.issued.is_some() && !it.has_expired(now_ms));
        TokenPull::new(
            valid.map(|it| it.id).filter(|id| known.is_outdated && !known.local.contains(id)),
        )
    }

    fn record(&self, peer: RegionId, result: PeerTokens) {
        self.progress.send_if_modified(|progress| {
            let is_new = !progress.peers.contains_key(&peer);
            let known = progress.peers.entry(peer).or_insert(result);
            if result != PeerTokens::Missing {
                *known = result;
            }
            is_new
        });
        self.check_outdated();
    }

    fn check_outdated(&self) {
        let result = |link: &Arc<Link>| self.progress.borrow().peers.get(&link.peer).copied();
        let links = self.links.all();
        let results: Vec<_> =
            links.iter().map(|it| result(it).unwrap_or(PeerTokens::Missing)).collect();
        if self.is_outdated() && PeerTokens::suffice(&results) {
            self.update(|known| Some(KnownTokens { is_outdated: false, ..known.clone() }));
            tracing::info!("caught up with the cluster's tokens");
        }
    }

    /// Sends `token` to all peers, and waits a moment for them. A peer that misses it pulls it later.
    pub(super) async fn push(&self, token: Token) {
        let request = TokenRequest::Push(token);
        let links = self.links.all();
        join_all(links.iter().map(|link| ask(link, &request, self.wait))).await;
    }

    async fn reply_to(&self, body: &[u8]) -> Result<Vec<u8>, Box<dyn std::error::Error>> {
        match TokenRequest::decode(body)? {
            TokenRequest::Push(token) => {
                self.join(&[token]);
                Ok(self.stored().await.map(|()| Vec::new())?)
            }
            TokenRequest::Pull(cursor) => {
                // A peer uses tokens, so this region must know them too.
                self.progress.send_if_modified(|it| !core::mem::replace(&mut it.is_active, true));
                let process = match self.process.get() {
                    Some(process) => *process,
                    None => random().map(|fresh| *self.process.get_or_init(|| fresh))?,
                };
                let known = self.known.load();
                let page =
                    known.set.page(if cursor.process == process { cursor.revision } else { 0 });
                Ok(TokenReply { process, is_outdated: known.is_outdated, page }.encode()?)
            }
        }
    }
}

/// Returns the body of the peer's answer, if it gives one.
async fn ask(link: &Link, request: &TokenRequest, timeout: Duration) -> Option<Vec<u8>> {
    let forwarder = link.forwarder()?;
    let body = request
        .encode()
        .inspect_err(|error| tracing::error!(%error, "cannot send a token"))
        .ok()?;
    let method = TokenRequest::METHOD.to_owned();
    let target = String::new();
    let headers = Vec::new();
    let reply =
        forwarder.forward_unjudged(ForwardRequest { method, target, headers, body, timeout }).await;
    reply.ok().filter(|reply| reply.status == ANSWERED).map(|reply| reply.body)
}

impl ForwardHandler for Tokens {
    fn answer(self: Arc<Self>, from: RegionId, request: ForwardRequest) -> ForwardAnswer {
        Box::pin(async move {
            match self.reply_to(&request.body).await {
                Ok(body) => ForwardReply { status: ANSWERED, headers: Vec::new(), body },
                Err(error) => {
                    tracing::debug!(%from, %error, "cannot answer a peer's request for tokens");
                    ForwardReply::without_content(NOT_DONE)
                }
            }
        })
    }
}
