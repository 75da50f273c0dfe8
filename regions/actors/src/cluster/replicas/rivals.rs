//! A former Raft leader may hold a claim that no other region has. The deciding leader asks it for that claim.
//!
//! The answer counts only if the member had applied the agreed changes of this region before. Those record the
//! deciding leader's term, so the member writes no further claim of an earlier one. They also hold each removal,
//! so it takes no further claim from a removed leader. A member with amnesia counts as silent, because it may have
//! passed a claim on before it lost its disk.

use tokio::time::{Instant, sleep};
use tombolo_causality::{RegionId, VersionVector};
use tombolo_protocol::Probe;
use tombolo_replication::ItemKey;
use tombolo_storage::View;

use super::amnesia::AMNESIA;
use super::{RETRY, Replicas};

impl Replicas {
    /// Waits until this region has all changes that `member` holds of `item`, once that has applied `agreed`. The
    /// error is the cause in words.
    pub(crate) async fn catch_up_on_item(
        &self,
        member: RegionId,
        item: &ItemKey,
        agreed: &VersionVector,
        deadline: Instant,
    ) -> Result<(), String> {
        let has_agreed = |view: &View| self.holders(view, agreed).contains(&member).then_some(());
        self.until(deadline, has_agreed).await.ok_or_else(|| self.cause(member))?;
        loop {
            match self.ask_for_item(member, item, deadline).await {
                Err(_) if Instant::now() + RETRY < deadline => sleep(RETRY).await,
                asked => return asked,
            }
        }
    }

    async fn ask_for_item(
        &self,
        member: RegionId,
        item: &ItemKey,
        deadline: Instant,
    ) -> Result<(), String> {
        if member == self.own.region {
            return if self.has_amnesia() { Err(AMNESIA.to_owned()) } else { Ok(()) };
        }
        let probe = Probe { item: Some(item.clone()), suspect: None };
        let probed = self.probe_with_detour(member, &probe, deadline).await?;
        if !probed.counts {
            return Err(AMNESIA.to_owned());
        }
        let has_arrived = self.wait_until_applied(&probed.reply.vector, deadline).await;
        if has_arrived { Ok(()) } else { Err("its writes did not arrive in time".to_owned()) }
    }
}
