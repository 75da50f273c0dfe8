//! The responder answers a peer's comparisons and joins the states that this region lacks.

use core::cell::Cell;
use core::time::Duration;
use std::sync::Arc;

use tombolo_causality::Dot;
use tombolo_protocol::limits::LISTED_MAX;
use tombolo_protocol::{Frame, RefusalCode};
use tombolo_replication::leader::MergeAuthority;
use tombolo_replication::reconciler::{Compare, Compared, LogTimeout, Offer, Offered};

use super::keepalive::{KEEPALIVE, with_keepalives};
use super::{LocalData, OFFER_LIMITS, PageSize};
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::peers::links::Link;
use crate::peers::quarantine_announcer;

/// The limits of a span's listing.
const LISTING_LIMITS: PageSize = PageSize { items: LISTED_MAX, bytes: 1 << 20 };

/// The longest silence allowed from the initiator, which waits for its leader and its reads.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub(crate) struct VerifyResponder {
    pub(crate) link: Arc<Link>,
    pub(crate) local_data: LocalData,
    pub(crate) silence_max: Duration,
}

impl VerifyResponder {
    /// Serves a peer that has been welcomed, until the connection ends.
    pub(crate) async fn run(
        self,
        mut reader: FrameReader,
        mut writer: FrameWriter,
    ) -> ConnectionError {
        let mut replaced = self.link.replace_verify_connection();
        let ended = tokio::select! {
            biased;
            ended = self.serve(&mut reader, &mut writer) => ended,
            // The sender lives as long as the link.
            _ = replaced.changed() => ConnectionError::Replaced,
            closed = self.link.closed() => closed,
        };
        writer.end(ended, self.silence_max).await
    }

    async fn serve(&self, reader: &mut FrameReader, writer: &mut FrameWriter) -> ConnectionError {
        let bytes_read = reader.bytes_read();
        let mut counted = 0;
        let lag_timeout = Cell::<LogTimeout>::default();
        let mut quarantined = Vec::new();
        loop {
            let frame = reader.read(self.local_data.frame_bytes_max, REQUEST_TIMEOUT).await;
            self.link.traffic().bytes_received += bytes_read.get() - counted;
            counted = bytes_read.get();
            let answered = match frame {
                Ok(frame) if frame == KEEPALIVE => continue,
                Ok(frame) => {
                    let answer = self.answer(frame, &lag_timeout, &mut quarantined);
                    with_keepalives(answer, async || writer.write(&KEEPALIVE).await.map(drop)).await
                }
                Err(ConnectionError::Frame(error)) => {
                    self.local_data.metrics.states_refused.inc();
                    Err(crate::peers::connection::malformed(&error))
                }
                Err(error) => return error,
            };
            let written = match answered {
                Ok(answer) => writer.write(&answer).await,
                Err(error) => return error,
            };
            match written {
                Ok(bytes) => self.link.traffic().bytes_sent += bytes,
                Err(error) => return error,
            }
        }
    }

    /// Answers `frame`, and keeps track of the changes that the initiator has quarantined.
    async fn answer(
        &self,
        frame: Frame,
        lag_timeout: &Cell<LogTimeout>,
        quarantined: &mut Vec<Dot>,
    ) -> Result<Frame, ConnectionError> {
        self.local_data.check()?;
        match frame {
            Frame::Quarantined { dots } => {
                *quarantined = dots;
                Ok(quarantine_announcer::announcement(&self.local_data.view()))
            }
            Frame::Compare(compare) => {
                Ok(Frame::Compared(self.compare(compare, lag_timeout).await?))
            }
            Frame::Offer(offer) => Ok(Frame::Offered(
                self.answer_offer(offer, lag_timeout, quarantined.clone()).await?,
            )),
            Frame::Refused { code, detail } => Err(ConnectionError::Refused { code, detail }),
            _ => Err(ConnectionError::Refusing {
                code: RefusalCode::Malformed,
                detail: "expected a comparison request".to_owned(),
            }),
        }
    }

    async fn compare(
        &self,
        compare: Compare,
        lag_timeout: &Cell<LogTimeout>,
    ) -> Result<Compared, ConnectionError> {
        self.local_data.wait_until_applied(&compare.vector, lag_timeout).await?;
        let limits = LISTING_LIMITS.limits();
        #[cfg(feature = "planted-bugs")]
        let compare =
            crate::planted::alter_incoming_compare(&self.local_data.view(), compare, limits);
        self.local_data.read(move |view| view.compare(compare, limits)).await
    }

    async fn answer_offer(
        &self,
        offer: Offer,
        lag_timeout: &Cell<LogTimeout>,
        quarantined: Vec<Dot>,
    ) -> Result<Offered, ConnectionError> {
        let ours = &self.local_data;
        ours.wait_until_applied(&offer.vector, lag_timeout).await?;
        let limits = OFFER_LIMITS.limits();
        let table = offer.table;
        let read_at = offer.vector.clone();
        let authority = MergeAuthority::for_responder(ours.own, &offer.authority, quarantined);
        let (offered, states) = ours.read(move |view| view.answer_offer(&offer, limits)).await?;
        if !states.is_empty() {
            ours.join(table, states, authority, read_at).await?;
        }
        Ok(offered)
    }
}
