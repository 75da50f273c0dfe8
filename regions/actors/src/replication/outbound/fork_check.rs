//! The outbound connection checks for a fork before it ships. Local changes must not reach a peer for which
//! their dependencies name other changes.

use tokio::time::timeout;
use tombolo_causality::Dot;
use tombolo_protocol::{Purpose, RefusalCode, Welcome};
use tombolo_replication::incarnation::is_forked;
use tombolo_storage::LogReader;

use super::OutboundConnection;
use crate::peers::connection::ConnectionError;
use crate::peers::handshake::hello;
use crate::recovery::forks::{HistoryClient, incarnations, local_hashes};

impl OutboundConnection {
    /// Refuses a peer that knows a different history, with advice for the operator. Otherwise returns `log`.
    pub(super) async fn check_history(
        &self,
        log: LogReader,
        welcome: &Welcome,
    ) -> Result<LogReader, ConnectionError> {
        let local = self.views.load().position().streams.get(&self.own);
        let known = Dot::new(self.own, welcome.dialer_position.seq);
        let (log, ours) = local_hashes(log, vec![(local, known)]).await?;
        let (log, forked) = if is_forked(local, welcome.dialer_position, ours[0]) {
            (log, Some(known))
        } else {
            self.find_earlier_fork(log, welcome).await?
        };
        let was_forked = core::mem::replace(&mut self.link.fork().is_forked, forked.is_some());
        let Some(Dot { replica, seq }) = forked else { return Ok(log) };
        let detail = format!(
            "found a different history of {replica} at change {seq}: its data directory is a copy that \
             was written to; stop that region and run `tombolo recover-fork --config FILE` (for a space, with --space)"
        );
        self.health.refusals.record(self.link.peer);
        if !was_forked {
            // The peer may have connected before the fork was known.
            self.link.close_inbound();
            let peer = self.link.peer;
            tracing::error!(%peer, reason = detail, "the history of this region has forked");
        }
        Err(ConnectionError::Refusing { code: RefusalCode::Forked, detail })
    }

    /// Finds a dot at which the peer's history of an earlier local incarnation differs. A peer that missed
    /// the identity check may know such a fork.
    ///
    /// Past incarnations do not change, so each incarnation of the peer is checked once, on a separate
    /// connection.
    async fn find_earlier_fork(
        &self,
        log: LogReader,
        welcome: &Welcome,
    ) -> Result<(LogReader, Option<Dot>), ConnectionError> {
        let link = &self.link;
        let mut earlier = incarnations(&self.views.load(), self.own.region);
        earlier.retain(|(incarnation, _)| {
            *incarnation != self.own && welcome.vector.get(incarnation) > 0
        });
        if earlier.is_empty() || link.fork().confirmed_by == Some(welcome.replica) {
            return Ok((log, None));
        }
        let vector = (**self.views.load().vector()).clone();
        let hello = hello(&self.cluster, self.own, vector, Purpose::History);
        let wait = self.handshake_max();
        let mut client = HistoryClient::connect(&link.endpoint, hello, link.peer, wait).await?;
        let search = timeout(wait, client.find_divergence(&earlier, log));
        let (log, forked) = search.await.unwrap_or(Err(ConnectionError::Silent))?;
        if forked.is_none() {
            link.fork().confirmed_by = Some(welcome.replica);
        }
        Ok((log, forked))
    }
}
