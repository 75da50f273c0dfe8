//! The initiator drives the reconciler over a dedicated connection to one peer.

use core::cell::{Cell, RefCell};
use core::time::Duration;
use std::collections::VecDeque;
use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::time::timeout;
use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Purpose, RefusalCode};
use tombolo_replication::leader::Voices;
use tombolo_replication::reconciler::{
    Conclusion, Findings, Input, Limits, Output, Patience, Reconciler, Whole,
};
use tombolo_storage::journal::JournalReader;

use super::{HELD, Holdings};
use crate::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::dialling::{dial, hello};
use crate::forks::Witness;
use crate::leader::JoinError;
use crate::links::{Link, Links};
use crate::naming;

/// The number of spans in flight, which hides the network's latency.
const SPANS_MAX: usize = 4;

/// The limit of attempts on an item that keeps changing.
const ROUNDS_MAX: u32 = 4;

/// The limits of a span: items, and bytes of their states.
const SPAN: (usize, usize) = (500, 256 << 10);

/// The longest silence allowed from the peer.
const ANSWER_MAX: Duration = Duration::from_secs(30);

/// The dependencies for comparing with any peer.
#[derive(Debug, Clone)]
pub(crate) struct Asker {
    pub(crate) cluster: String,
    pub(crate) own: ReplicaId,
    pub(crate) links: Arc<Links>,
    pub(crate) holdings: Holdings,
    pub(crate) journal: JournalReader,
    pub(crate) dial_timeout: Duration,
    pub(crate) frame_bytes_max: usize,
}

/// A comparison with one peer.
#[derive(Debug)]
pub(super) struct Asking {
    asker: Asker,
    pub(super) link: Arc<Link>,
}

/// The state shared by a whole run.
#[derive(Debug)]
struct Run<'a> {
    speaks_for: &'a [RegionId],
    whole: RefCell<Whole>,
}

impl Asker {
    /// Returns a comparison for each current peer, sorted by name.
    pub(super) fn peers(&self) -> Vec<Asking> {
        let links = self.links.all().into_iter();
        links.map(|link| Asking { asker: self.clone(), link }).collect()
    }
}

impl Asking {
    /// Compares all data with the peer and repairs differences. This region has authority over the given
    /// regions' writes.
    pub(super) async fn run(&self, speaks_for: &[RegionId]) -> Result<Conclusion, ConnectionError> {
        let verified = async {
            let checked = timeout(self.asker.dial_timeout, self.check_history()).await;
            checked.map_err(|_| ConnectionError::Silent)??;
            let vector = VersionVector::clone(self.asker.holdings.view().vector());
            let hello = hello(&self.asker.cluster, self.asker.own, vector, Purpose::Verify);
            let (host, port) = &self.link.address;
            let dialled = dial((host, *port), hello, self.link.peer);
            let dialled = timeout(self.asker.dial_timeout, dialled).await;
            let (mut reader, mut writer, welcome) =
                dialled.map_err(|_| ConnectionError::Silent)??;
            let set_aside = self.exchange(&mut reader, &mut writer).await?;
            let view = self.asker.holdings.view();
            let tables = view.catalog().iter().map(|table| table.id);
            let limits = Limits { spans_max: SPANS_MAX, rounds_max: ROUNDS_MAX };
            let here = (view.vector(), view.exceptions());
            let whole = Whole::new(here, (welcome.vector, set_aside));
            let machine = Reconciler::new(limits, tables, speaks_for.to_vec());
            let machine = machine.with_unwelcome(whole.unwelcome());
            drop(view);
            let run = Run { speaks_for, whole: RefCell::new(whole) };
            let findings = self.converse((&mut reader, &mut writer), machine, &run).await?;
            // Exchange the lists again, to cover the changes that the peer has received meanwhile.
            let set_aside = self.exchange(&mut reader, &mut writer).await?;
            Ok(run.whole.into_inner().conclude(findings, &set_aside))
        };
        tokio::select! {
            biased;
            verified = verified => verified,
            closed = self.link.closed() => Err(closed),
        }
    }

    /// Refuses a peer that knows a different history of any stream. Joining states in which one dot names two
    /// changes would corrupt them for good.
    async fn check_history(&self) -> Result<(), ConnectionError> {
        let (Asker { cluster, own, holdings, journal, .. }, link) = (&self.asker, &self.link);
        let vector = VersionVector::clone(holdings.view().vector());
        let hello = hello(cluster, *own, vector, Purpose::History);
        let (host, port) = &link.address;
        let mut witness = Witness::call(hello, link.peer, (host, *port)).await?;
        // Load the view after the welcome, so that it has every local change that the peer knows.
        let streams = holdings.view().position().streams.clone();
        let known = witness.welcome.yours.seq;
        let forked = if known > streams.get(own).seq {
            Some(Dot::new(*own, known))
        } else {
            let streams: Vec<_> = streams.iter().collect();
            witness.contradicts(&streams, journal.log()).await?.1
        };
        let Some(Dot { replica, seq }) = forked else { return Ok(()) };
        let detail = format!("it knows another history of {replica} at {seq}");
        Err(ConnectionError::Refusing { code: RefusalCode::Forked, detail })
    }

    /// Sends the local quarantined changes and returns the peer's.
    async fn exchange(
        &self,
        reader: &mut FrameReader,
        writer: &mut FrameWriter,
    ) -> Result<Vec<Dot>, ConnectionError> {
        let bytes = writer.write(&naming::all(&self.asker.holdings.view())).await?;
        self.link.facts().bytes_sent += bytes;
        match self.read(reader).await? {
            Frame::SetAside { dots } => Ok(dots),
            frame => Err(unexpected(frame)),
        }
    }

    /// Sends and receives concurrently, so that neither end waits for the other to read.
    async fn converse(
        &self,
        (reader, writer): (&mut FrameReader, &mut FrameWriter),
        machine: Reconciler,
        run: &Run<'_>,
    ) -> Result<Findings, ConnectionError> {
        // Each span has one request in flight, and so does the repair of items.
        let (to_peer, mut frames) = mpsc::channel(SPANS_MAX + 1);
        let sending = async {
            while let Some(frame) = frames.recv().await {
                match writer.write(&frame).await {
                    Ok(bytes) => self.link.facts().bytes_sent += bytes,
                    Err(error) => return error,
                }
            }
            ConnectionError::Stopped
        };
        tokio::select! {
            biased;
            found = self.drive(reader, &to_peer, machine, run) => found,
            ended = sending => Err(ended),
        }
    }

    async fn drive(
        &self,
        reader: &mut FrameReader,
        to_peer: &mpsc::Sender<Frame>,
        mut machine: Reconciler,
        run: &Run<'_>,
    ) -> Result<Findings, ConnectionError> {
        let mut outputs = VecDeque::from(machine.begin());
        let patience = Cell::<Patience>::default();
        loop {
            self.asker.holdings.check()?;
            let input = match outputs.pop_front() {
                Some(Output::Done(findings)) => return Ok(findings),
                Some(output) => self.perform(output, to_peer, (run, &patience)).await?,
                None => Some(self.hear(reader, &run.whole).await?),
            };
            if let Some(input) = input {
                let misfit = |error: tombolo_replication::reconciler::Misfit| {
                    ConnectionError::Unexpected { what: error.what }
                };
                outputs.extend(machine.handle(input).map_err(misfit)?);
            }
        }
    }

    async fn hear(
        &self,
        reader: &mut FrameReader,
        whole: &RefCell<Whole>,
    ) -> Result<Input, ConnectionError> {
        match self.read(reader).await? {
            Frame::Compared(compared) => {
                self.asker.holdings.meters.spans_compared.inc();
                whole.borrow_mut().hears(&compared.vector);
                Ok(Input::Compared(compared))
            }
            Frame::Offered(offered) => {
                whole.borrow_mut().hears(&offered.vector);
                Ok(Input::Offered(offered))
            }
            frame => Err(unexpected(frame)),
        }
    }

    async fn read(&self, reader: &mut FrameReader) -> Result<Frame, ConnectionError> {
        let bytes_read = reader.bytes_read();
        let before = bytes_read.get();
        let frame = reader.read(self.asker.frame_bytes_max, ANSWER_MAX).await;
        self.link.facts().bytes_received += bytes_read.get() - before;
        if let Err(ConnectionError::Frame(_)) = &frame {
            self.asker.holdings.meters.states_refused.inc();
        }
        frame
    }

    async fn perform(
        &self,
        output: Output,
        to_peer: &mpsc::Sender<Frame>,
        (run, patience): (&Run<'_>, &Cell<Patience>),
    ) -> Result<Option<Input>, ConnectionError> {
        let ours = &self.asker.holdings;
        #[cfg(feature = "planted-bugs")]
        let output = crate::planted::asked(&ours.view(), output);
        let frame = match output {
            Output::Compare(compare) => Frame::Compare(compare),
            Output::Offer(offer) => Frame::Offer(offer),
            Output::Read(span) => {
                let listed = ours.list(span, SPAN).await?;
                let (listing, rest) = listed.map_or((None, None), |(l, rest)| (Some(l), rest));
                return Ok(Some(Input::Read { listing, rest }));
            }
            Output::Await { table, vector } => {
                ours.catch_up(&vector, patience).await?;
                return Ok(Some(Input::Awaited { table }));
            }
            Output::Load { table, keys, vector } => {
                ours.catch_up(&vector, patience).await?;
                let (vector, cut, items) = ours.held(table, keys, HELD).await?;
                return Ok(Some(Input::Loaded { vector, cut, items }));
            }
            Output::Join { table, items, vector } => {
                ours.catch_up(&vector, patience).await?;
                let (speaks_for, theirs) = (run.speaks_for.to_vec(), vec![self.link.peer]);
                let set_aside = run.whole.borrow().set_aside().to_vec();
                let voices = Voices { ours: speaks_for, theirs, set_aside, ..Voices::default() };
                let joined = ours.join(table, items, voices).await;
                let left_over = joined.map_err(|error| not_joined(&error))?.left_over;
                return Ok(Some(Input::Joined { left_over }));
            }
            Output::Done(_) => return Ok(None),
        };
        to_peer.send(frame).await.map_err(|_| ConnectionError::Stopped)?;
        Ok(None)
    }
}

/// Converts an unexpected answer into the error that ends the connection.
fn unexpected(frame: Frame) -> ConnectionError {
    match frame {
        Frame::Refused { code, detail } => ConnectionError::Refused { code, detail },
        _ => ConnectionError::Unexpected { what: "something else than an answer" },
    }
}

/// Converts a failed repair into the error that ends the connection.
pub(super) fn not_joined(error: &JoinError) -> ConnectionError {
    let code = match error {
        JoinError::Refused { .. } => RefusalCode::Malformed,
        _ => RefusalCode::Unavailable,
    };
    ConnectionError::Refusing { code, detail: error.to_string() }
}
