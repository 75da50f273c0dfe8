//! A region answers a peer that borrows: it transfers a part of its share, and reports the counter's version.

use std::sync::Arc;

use tombolo_actors::forwarding::NOT_DONE;
use tombolo_actors::host::reads::fetch_items;
use tombolo_actors::{ForwardAnswer, ForwardHandler, ForwardReply, ForwardRequest, Replicas};
use tombolo_causality::RegionId;
use tombolo_datatypes::{Stock, Transfer};
use tombolo_protocol::{BorrowRequest, ProbeReply};
use tombolo_replication::escrow::loan;

use super::Escrow;

/// The status of an answer with a version.
pub(super) const ANSWERED: u16 = 200;

impl Escrow {
    async fn lend(
        &self,
        from: RegionId,
        body: &[u8],
    ) -> Result<Vec<u8>, Box<dyn std::error::Error>> {
        let BorrowRequest { item, borrower, amount } = BorrowRequest::decode(body)?;
        if borrower.region != from {
            return Err("the request names another region".into());
        }
        fetch_items(&self.actors.data().view(), [&item]).await?;
        if let Some(stock) = self.stock(&item)?.filter(Stock::is_active) {
            let wanted = self.status.wanted(&item).unwrap_or(0);
            let lent = loan(&stock, (self.actors.replica(), wanted), (borrower, amount.into()));
            if lent > 0 {
                let transfer =
                    Transfer { given: vec![(borrower, lent)], ..Transfer::new(stock.id) };
                self.transfer([(item.clone(), transfer)], None).await?;
            }
        }
        let vector = Replicas::changes(&self.actors.data().view(), Some(&item)).await?;
        // Check this last: a state transfer may have begun while the view was read.
        if self.actors.health().is_catching_up() {
            return Err("the region is copying a snapshot".into());
        }
        Ok(ProbeReply { replica: self.actors.replica(), vector, silence_ms: 0 }.encode()?)
    }
}

impl ForwardHandler for Escrow {
    fn answer(self: Arc<Self>, from: RegionId, request: ForwardRequest) -> ForwardAnswer {
        Box::pin(async move {
            match self.lend(from, &request.body).await {
                Ok(body) => ForwardReply { status: ANSWERED, headers: Vec::new(), body },
                Err(error) => {
                    tracing::debug!(%from, %error, "refused to lend a share");
                    ForwardReply::without_content(NOT_DONE)
                }
            }
        })
    }
}
