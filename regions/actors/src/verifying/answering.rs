//! The responder answers a peer's comparisons and joins the states that this region lacks.

use core::cell::Cell;
use core::time::Duration;
use std::sync::Arc;

use tombolo_causality::Dot;
use tombolo_protocol::limits::LISTED_MAX;
use tombolo_protocol::{Frame, RefusalCode};
use tombolo_replication::leader::Voices;
use tombolo_replication::reconciler::{Compare, Compared, Offer, Offered, Patience};

use super::asking::not_joined;
use super::{HELD, Holdings};
use crate::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::links::Link;
use crate::naming;

/// The limits of a span's listing: items, and bytes of their states.
const LIST: (usize, usize) = (LISTED_MAX, 1 << 20);

/// The longest silence allowed from the initiator, which waits for its leader and its reads.
const QUESTION_MAX: Duration = Duration::from_mins(1);

/// The accepting end of a verification connection.
#[derive(Debug)]
pub(crate) struct Answering {
    pub(crate) link: Arc<Link>,
    pub(crate) holdings: Holdings,
    pub(crate) frame_bytes_max: usize,
    pub(crate) silence_max: Duration,
}

impl Answering {
    /// Serves a peer that has been welcomed, until the connection ends.
    pub(crate) async fn run(
        self,
        mut reader: FrameReader,
        mut writer: FrameWriter,
    ) -> ConnectionError {
        let mut replaced = self.link.take_verifying();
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
        let (bytes_read, mut counted) = (reader.bytes_read(), 0);
        let (patience, mut set_aside) = (Cell::<Patience>::default(), Vec::new());
        loop {
            let frame = reader.read(self.frame_bytes_max, QUESTION_MAX).await;
            self.link.facts().bytes_received += bytes_read.get() - counted;
            counted = bytes_read.get();
            let answered = match frame {
                Ok(frame) => self.answer(frame, &patience, &mut set_aside).await,
                Err(ConnectionError::Frame(error)) => {
                    self.holdings.meters.states_refused.inc();
                    Err(crate::connection::malformed(&error))
                }
                Err(error) => return error,
            };
            let written = match answered {
                Ok(answer) => writer.write(&answer).await,
                Err(error) => return error,
            };
            match written {
                Ok(bytes) => self.link.facts().bytes_sent += bytes,
                Err(error) => return error,
            }
        }
    }

    /// Answers `frame`, and keeps track of the changes that the initiator has quarantined.
    async fn answer(
        &self,
        frame: Frame,
        patience: &Cell<Patience>,
        set_aside: &mut Vec<Dot>,
    ) -> Result<Frame, ConnectionError> {
        self.holdings.check()?;
        match frame {
            Frame::SetAside { dots } => {
                *set_aside = dots;
                Ok(naming::all(&self.holdings.view()))
            }
            Frame::Compare(compare) => Ok(Frame::Compared(self.compare(compare, patience).await?)),
            Frame::Offer(offer) => {
                Ok(Frame::Offered(self.offered(offer, patience, set_aside.clone()).await?))
            }
            Frame::Refused { code, detail } => Err(ConnectionError::Refused { code, detail }),
            _ => Err(ConnectionError::Refusing {
                code: RefusalCode::Malformed,
                detail: "something else than a comparison".to_owned(),
            }),
        }
    }

    async fn compare(
        &self,
        compare: Compare,
        patience: &Cell<Patience>,
    ) -> Result<Compared, ConnectionError> {
        self.holdings.catch_up(&compare.vector, patience).await?;
        let limits = self.holdings.limits(LIST);
        #[cfg(feature = "planted-bugs")]
        let compare = crate::planted::understood(&self.holdings.view(), compare, limits);
        self.holdings.look(move |view| view.compare(compare, limits)).await
    }

    async fn offered(
        &self,
        offer: Offer,
        patience: &Cell<Patience>,
        set_aside: Vec<Dot>,
    ) -> Result<Offered, ConnectionError> {
        let ours = &self.holdings;
        ours.catch_up(&offer.vector, patience).await?;
        let (limits, table) = (ours.limits(HELD), offer.table);
        let voices = Voices::of_answerer(ours.own, &offer.speaks_for, set_aside);
        let (offered, states) = ours.look(move |view| view.answer(&offer, limits)).await?;
        if !states.is_empty() {
            let joined = ours.join(table, states, voices).await;
            joined.map_err(|error| not_joined(&error))?;
        }
        Ok(offered)
    }
}
