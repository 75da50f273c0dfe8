//! A region answers a peer that borrows: it transfers a part of its share, and reports the counter's version.

use std::sync::{Arc, Weak};

use tombolo_causality::RegionId;
use tombolo_datatypes::{Stock, Transfer};
use tombolo_protocol::{BorrowRequest, ProbeReply};
use tombolo_replication::escrow::loan;

use crate::boot::region_parts::RegionParts;
use crate::cluster::replicas::Replicas;
use crate::host::reads::fetch_items;
use crate::peers::forwarding::{
    ForwardAnswer, ForwardHandler, ForwardReply, ForwardRequest, NOT_DONE,
};
use crate::region::Region;

/// The status of an answer with a version.
pub(super) const ANSWERED: u16 = 200;

#[derive(Debug)]
pub(super) struct Lender(pub(super) Weak<RegionParts>);

impl Lender {
    async fn lend(
        &self,
        from: RegionId,
        body: &[u8],
    ) -> Result<Vec<u8>, Box<dyn std::error::Error>> {
        let region = Region(self.0.upgrade().ok_or("the region has stopped")?);
        let BorrowRequest { item, borrower, amount } = BorrowRequest::decode(body)?;
        if borrower.region != from {
            return Err("the request names another region".into());
        }
        fetch_items(&region.view(), [&item]).await?;
        if let Some(stock) = region.stock(&item)?.filter(Stock::is_active) {
            let wanted = region.0.escrow.wanted(&item).unwrap_or(0);
            let lent = loan(&stock, (region.replica(), wanted), (borrower, amount.into()));
            if lent > 0 {
                let transfer =
                    Transfer { given: vec![(borrower, lent)], ..Transfer::new(stock.id) };
                region.transfer([(item.clone(), transfer)], None).await?;
            }
        }
        let vector = Replicas::changes(&region.view(), Some(&item)).await?;
        // Check this last: a state transfer may have begun while the view was read.
        if region.is_catching_up() {
            return Err("the region is copying a snapshot".into());
        }
        Ok(ProbeReply { replica: region.replica(), vector, silence_ms: 0 }.encode()?)
    }
}

impl ForwardHandler for Lender {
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
