//! Probes ask all peers at once and never wait for more answers than they need.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep, timeout_at};
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Probe, ProbeReply};
use tombolo_replication::ItemKey;
use tombolo_storage::View;

use super::Replicas;
use super::amnesia::AMNESIA;
use super::empty_start::EMPTY;
use super::restart::awaited_in;
use crate::error::Shortfall;
use crate::host::reads::read_head;
use crate::peers::forwarding::{
    ForwardAnswer, ForwardHandler, ForwardReply, ForwardRequest, NOT_DONE,
};

/// The pause before a peer is asked again.
pub const RETRY: Duration = Duration::from_millis(25);
const ANSWERED: u16 = 200;
/// The status of a reply from a region with amnesia.
const NOT_AUTHORITATIVE: u16 = 203;

/// A peer's answer to a probe.
#[derive(Debug)]
pub struct ProbeResult {
    /// The reply.
    pub reply: ProbeReply,
    /// True if the peer has every write that it acknowledged, and so counts towards a quorum.
    pub counts: bool,
    /// True if the peer began empty, and may hold only a part of the cluster's data.
    pub awaits_data: bool,
    /// The regions that the peer has awaited since its start, and with which it has not caught up.
    pub awaited: BTreeSet<RegionId>,
}

impl ProbeResult {
    fn read(reply: &ForwardReply) -> Result<Self, String> {
        match reply.status {
            ANSWERED | NOT_AUTHORITATIVE => Ok(Self {
                reply: ProbeReply::decode(&reply.body).map_err(|error| error.to_string())?,
                counts: reply.status == ANSWERED,
                awaits_data: reply.headers.iter().any(|(name, _)| name == EMPTY),
                awaited: awaited_in(&reply.headers),
            }),
            NOT_DONE => Err("it is not ready".to_owned()),
            status => Err(format!("it answered with status {status}")),
        }
    }
}

fn request(probe: &Probe, deadline: Instant) -> Result<ForwardRequest, String> {
    Ok(ForwardRequest {
        method: Probe::METHOD.to_owned(),
        target: String::new(),
        headers: Vec::new(),
        body: probe.encode().map_err(|error| error.to_string())?,
        timeout: deadline.saturating_duration_since(Instant::now()),
    })
}

impl Replicas {
    /// Asks `peer` once. The error is the cause in words.
    pub async fn probe(
        &self,
        peer: RegionId,
        probe: &Probe,
        deadline: Instant,
    ) -> Result<ProbeResult, String> {
        let request = ForwardRequest { headers: self.own_headers(), ..request(probe, deadline)? };
        let link = self.counted_link(peer);
        let forwarder = link.as_ref().and_then(|link| link.forwarder());
        let asked = forwarder.ok_or_else(|| self.cause(peer))?.forward(request).await;
        let reply = asked.map_err(|_| self.cause(peer))?;
        self.record_headers(peer, &reply.headers);
        ProbeResult::read(&reply)
    }

    /// Works like [`Self::probe`], but goes around a cut link. It serves a caller that needs this very peer, and no
    /// quorum. The detour carries no impairments, because fitness follows direct links.
    pub async fn probe_with_detour(
        &self,
        peer: RegionId,
        probe: &Probe,
        deadline: Instant,
    ) -> Result<ProbeResult, String> {
        match self.probe(peer, probe, deadline).await {
            Err(cause) if self.detours.is_cut(peer) && self.counted_link(peer).is_some() => {
                let asked = self.detours.send(peer, request(probe, deadline)?).await;
                ProbeResult::read(&asked.map_err(|_| cause)?)
            }
            probed => probed,
        }
    }

    /// Returns once this region has applied all changes that `needed` regions hold of `item`, or of all
    /// items.
    ///
    /// Unreachable peers are retried until `retry_until`. So are regions with amnesia, this one included, because it may end.
    pub async fn read_quorum(
        &self,
        item: Option<ItemKey>,
        needed: usize,
        retry_until: Instant,
        deadline: Instant,
    ) -> Result<(), Shortfall> {
        let probe = Probe { item, suspect: None };
        let own = self.own.region;
        let ask = async |peer, mut is_retry| loop {
            if is_retry {
                sleep(RETRY).await;
            }
            if peer == own {
                return (own, Ok(!self.has_amnesia()));
            }
            match self.probe(peer, &probe, deadline).await {
                Ok(ProbeResult { reply, counts, .. })
                    if self.wait_until_applied(&reply.vector, deadline).await =>
                {
                    return (peer, Ok(counts));
                }
                Ok(_) => return (peer, Err("its writes did not arrive in time".to_owned())),
                Err(_) if Instant::now() < retry_until => is_retry = true,
                Err(cause) => return (peer, Err(cause)),
            }
        };
        let list = self.membership.members();
        let counted = list.members().iter().map(|member| member.region);
        let mut asked: FuturesUnordered<_> =
            counted.filter(|it| *it != own).map(|peer| ask(peer, false)).collect();
        let mut received = Vec::new();
        let mut uncounted = BTreeSet::new();
        let mut causes = Vec::new();
        let mut members = asked.len();
        if !list.is_joining(own) {
            members += 1;
            if self.has_amnesia() {
                uncounted.insert(own);
                asked.push(ask(own, false));
            } else {
                received.push(own);
            }
        }
        // All members together have every write that still exists.
        while received.len() < needed && received.len() + uncounted.len() < members {
            match timeout_at(deadline, asked.next()).await {
                Ok(Some((peer, Ok(true)))) => {
                    uncounted.remove(&peer);
                    received.push(peer);
                }
                Ok(Some((peer, Ok(false)))) => {
                    uncounted.insert(peer);
                    if Instant::now() < retry_until {
                        asked.push(ask(peer, true));
                    }
                }
                Ok(Some((peer, Err(cause)))) => causes.push((peer, cause)),
                Ok(None) | Err(_) => {
                    let mut shortfall = self.shortfall(needed, received);
                    shortfall.causes.extend(causes);
                    shortfall
                        .causes
                        .extend(uncounted.into_iter().map(|region| (region, AMNESIA.to_owned())));
                    return Err(shortfall);
                }
            }
        }
        Ok(())
    }

    /// Waits until this region has applied all that `replica` holds now. Returns false if its region does not answer
    /// in time, or runs as another incarnation.
    pub(crate) async fn catch_up_with(&self, replica: ReplicaId, deadline: Instant) -> bool {
        let probe = Probe { item: None, suspect: None };
        let Ok(ProbeResult { reply, .. }) = self.probe(replica.region, &probe, deadline).await
        else {
            return false;
        };
        reply.replica == replica && self.wait_until_applied(&reply.vector, deadline).await
    }

    /// Waits until this region has applied all that `peer` holds now. Returns false if that takes too long, or if the
    /// peer does not count.
    pub(crate) async fn catch_up_with_counted(&self, peer: RegionId, deadline: Instant) -> bool {
        let Ok(probed) = self.probe(peer, &Probe::default(), deadline).await else { return false };
        probed.counts && self.wait_until_applied(&probed.reply.vector, deadline).await
    }

    /// Returns the changes to `item` in `view`, or the whole vector without an item.
    pub async fn changes(
        view: &Arc<View>,
        item: Option<&ItemKey>,
    ) -> Result<VersionVector, tombolo_storage::StorageError> {
        Ok(match item {
            Some(item) => read_head(view, item).await?.map(|head| head.context).unwrap_or_default(),
            None => (**view.vector()).clone(),
        })
    }

    async fn reply_to(&self, body: &[u8]) -> Result<Vec<u8>, Box<dyn std::error::Error>> {
        let Probe { item, suspect } = Probe::decode(body)?;
        let vector = Self::changes(&self.views.load_full(), item.as_ref()).await?;
        // Check this last: a state transfer may have begun while the view was read.
        if self.transfer.is_running() {
            return Err("the region is copying a snapshot".into());
        }
        let silence_ms = suspect.map_or(0, |region| self.unfit_ms(region));
        Ok(ProbeReply { replica: self.own, vector, silence_ms }.encode()?)
    }
}

impl ForwardHandler for Replicas {
    fn answer(self: Arc<Self>, from: RegionId, request: ForwardRequest) -> ForwardAnswer {
        self.record_headers(from, &request.headers);
        Box::pin(async move { self.reply(from, &request.body).await })
    }
}

impl Replicas {
    async fn reply(&self, from: RegionId, body: &[u8]) -> ForwardReply {
        let mut headers = self.own_headers();
        if self.awaits_data() {
            headers.push((EMPTY.to_owned(), String::new()));
        }
        // Read these before the vector, which then has the changes of a peer that is no longer awaited.
        headers.extend(self.awaited_headers());
        let counts = self.losses.consult(&self.views, |tracker, context| {
            tracker.handle_changes(context);
            tracker.counts(context.catalog)
        });
        let status = if counts { ANSWERED } else { NOT_AUTHORITATIVE };
        match self.reply_to(body).await {
            Ok(body) => ForwardReply { status, headers, body },
            Err(error) => self.refuse(from, &*error),
        }
    }

    fn refuse(&self, from: RegionId, error: &dyn std::error::Error) -> ForwardReply {
        tracing::debug!(%from, %error, "refused a peer's quorum read");
        ForwardReply { headers: self.own_headers(), ..ForwardReply::without_content(NOT_DONE) }
    }
}
