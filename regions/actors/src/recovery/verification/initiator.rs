//! The initiator drives the reconciler over a dedicated connection to one peer.

use core::cell::{Cell, RefCell};
use core::time::Duration;
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::time::timeout;
use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Purpose, RefusalCode};
use tombolo_replication::leader::MergeAuthority;
use tombolo_replication::reconciler::{
    ComparisonContext, Conclusion, Findings, Input, Limits, LogTimeout, Output, Reconciler,
};
use tombolo_storage::journal::JournalReader;

use super::keepalive::{KEEPALIVE, with_keepalives};
use super::{LocalData, OFFER_LIMITS, PageSize};
use crate::host;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::peers::handshake::{dial, hello};
use crate::peers::links::{Link, Links};
use crate::peers::quarantine_announcer;
use crate::recovery::forks::HistoryClient;

/// The number of spans in flight. They hide a round trip of 200 ms up to 80,000 items a second.
const SPANS_MAX: usize = 32;

/// The limit of attempts on an item that keeps changing.
const ROUNDS_MAX: u32 = 4;

/// The limits of a span.
const SPAN_LIMITS: PageSize = PageSize { items: 500, bytes: 256 << 10 };

/// The longest silence allowed from the peer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// The dependencies for comparing with any peer.
#[derive(Debug, Clone)]
pub(crate) struct VerifyInitiator {
    pub(crate) cluster: String,
    pub(crate) own: ReplicaId,
    pub(crate) links: Arc<Links>,
    pub(crate) local_data: LocalData,
    pub(crate) journal: JournalReader,
    pub(crate) dial_timeout: Duration,
}

#[derive(Debug)]
pub(super) struct PeerComparison {
    initiator: VerifyInitiator,
    pub(super) link: Arc<Link>,
}

#[derive(Debug)]
struct RunningComparison<'a> {
    authority_over: &'a [RegionId],
    progress: RefCell<ComparisonContext>,
    lag_timeout: Cell<LogTimeout>,
    bytes_written: Rc<Cell<u64>>,
}

impl VerifyInitiator {
    /// Returns a comparison for each current peer, sorted by name.
    pub(super) fn peers(&self) -> Vec<PeerComparison> {
        let links = self.links.all().into_iter();
        links.map(|link| PeerComparison { initiator: self.clone(), link }).collect()
    }
}

impl PeerComparison {
    /// Compares all data with the peer and repairs differences. This region has authority over the given
    /// regions' writes.
    pub(super) async fn run(
        &self,
        authority_over: &[RegionId],
    ) -> Result<Conclusion, ConnectionError> {
        let verified = async {
            self.check_history().await?;
            let vector = VersionVector::clone(self.initiator.local_data.view().vector());
            let hello = hello(&self.initiator.cluster, self.initiator.own, vector, Purpose::Verify);
            let link = &self.link;
            let wait = self.initiator.dial_timeout;
            let (mut reader, mut writer, welcome) =
                dial(&link.endpoint, hello, link.peer, wait).await?;
            let quarantined = self.exchange_quarantined(&mut reader, &mut writer).await?;
            let view = self.initiator.local_data.view();
            let tables = view.catalog().iter().map(|table| table.id);
            let limits = Limits { spans_max: SPANS_MAX, rounds_max: ROUNDS_MAX };
            let local = (view.vector(), view.exceptions());
            let progress = ComparisonContext::new(local, (welcome.vector, quarantined));
            let machine = Reconciler::new(limits, tables, authority_over.to_vec());
            let machine = machine.with_peer_only_quarantined(progress.peer_only_quarantined());
            drop(view);
            let run = RunningComparison {
                authority_over,
                progress: RefCell::new(progress),
                lag_timeout: Cell::default(),
                bytes_written: writer.bytes_written(),
            };
            let findings = self.run_connection(&mut reader, &mut writer, machine, &run).await?;
            // Exchange the lists again, to cover the changes that the peer has received meanwhile.
            let quarantined = self.exchange_quarantined(&mut reader, &mut writer).await?;
            Ok(run.progress.into_inner().conclude(findings, &quarantined))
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
        let VerifyInitiator { cluster, own, local_data, journal, .. } = &self.initiator;
        let link = &self.link;
        let vector = VersionVector::clone(local_data.view().vector());
        let hello = hello(cluster, *own, vector, Purpose::History);
        let wait = self.initiator.dial_timeout;
        let mut client = HistoryClient::connect(&link.endpoint, hello, link.peer, wait).await?;
        // Load the view after the welcome, so that it has every local change that the peer knows.
        let streams = local_data.view().position().streams.clone();
        let known = client.welcome.dialer_position.seq;
        let forked = if known > streams.get(own).seq {
            Some(Dot::new(*own, known))
        } else {
            let streams: Vec<_> = streams.iter().collect();
            let search = timeout(wait, client.find_divergence(&streams, journal.log_for_peers()));
            search.await.unwrap_or(Err(ConnectionError::Silent))?.1
        };
        let Some(Dot { replica, seq }) = forked else { return Ok(()) };
        let detail = format!("found a different history of {replica} at change {seq}");
        Err(ConnectionError::Refusing { code: RefusalCode::Forked, detail })
    }

    /// Sends the local quarantined changes and returns the peer's.
    async fn exchange_quarantined(
        &self,
        reader: &mut FrameReader,
        writer: &mut FrameWriter,
    ) -> Result<Vec<Dot>, ConnectionError> {
        let bytes = writer
            .write(&quarantine_announcer::announcement(&self.initiator.local_data.view()))
            .await?;
        self.link.traffic().bytes_sent += bytes;
        match self.read(reader, || false).await? {
            Frame::Quarantined { dots } => Ok(dots),
            frame => Err(unexpected(frame)),
        }
    }

    /// Sends and receives concurrently, so that neither end waits for the other to read.
    async fn run_connection(
        &self,
        reader: &mut FrameReader,
        writer: &mut FrameWriter,
        machine: Reconciler,
        run: &RunningComparison<'_>,
    ) -> Result<Findings, ConnectionError> {
        // Each span has one request in flight, and so does the repair of items.
        let (to_peer, mut frames) = mpsc::channel(SPANS_MAX + 1);
        let sending = async {
            while let Some(frame) = frames.recv().await {
                match writer.write(&frame).await {
                    Ok(bytes) => self.link.traffic().bytes_sent += bytes,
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
        run: &RunningComparison<'_>,
    ) -> Result<Findings, ConnectionError> {
        let mut outputs = VecDeque::from(machine.begin());
        loop {
            self.initiator.local_data.check()?;
            let input = match outputs.pop_front() {
                Some(Output::Done(findings)) => return Ok(findings),
                Some(output) => {
                    let send = async || {
                        to_peer.send(KEEPALIVE).await.map_err(|_| ConnectionError::Stopped)
                    };
                    with_keepalives(self.perform(output, to_peer, run), send).await?
                }
                None => self.receive(reader, run).await?,
            };
            let Some(input) = input else { continue };
            let compares_items = matches!(input, Input::Offered(_));
            let handle = move || (machine.handle(input), machine);
            let handled;
            // The items may be huge, and this thread also sends the heartbeats.
            (handled, machine) = if compares_items {
                host::blocking(handle).await.map_err(|_| ConnectionError::Stopped)?
            } else {
                handle()
            };
            outputs
                .extend(handled.map_err(|error| ConnectionError::Unexpected { what: error.what })?);
        }
    }

    async fn receive(
        &self,
        reader: &mut FrameReader,
        RunningComparison { progress, bytes_written, .. }: &RunningComparison<'_>,
    ) -> Result<Option<Input>, ConnectionError> {
        // The peer cannot answer while a large offer is still on its way.
        let sent = Cell::new(bytes_written.get());
        let is_sending = || sent.replace(bytes_written.get()) < bytes_written.get();
        match self.read(reader, is_sending).await? {
            Frame::Compared(compared) => {
                self.initiator.local_data.metrics.spans_compared.inc();
                progress.borrow_mut().record_peer_vector(&compared.vector);
                Ok(Some(Input::Compared(compared)))
            }
            Frame::Offered(offered) => {
                progress.borrow_mut().record_peer_vector(&offered.vector);
                Ok(Some(Input::Offered(offered)))
            }
            frame if frame == KEEPALIVE => Ok(None),
            frame => Err(unexpected(frame)),
        }
    }

    async fn read(
        &self,
        reader: &mut FrameReader,
        is_sending: impl Fn() -> bool,
    ) -> Result<Frame, ConnectionError> {
        let bytes_read = reader.bytes_read();
        let before = bytes_read.get();
        let frame_bytes_max = self.initiator.local_data.frame_bytes_max;
        let frame = reader.read_awaited(frame_bytes_max, RESPONSE_TIMEOUT, is_sending).await;
        self.link.traffic().bytes_received += bytes_read.get() - before;
        if let Err(ConnectionError::Frame(_)) = &frame {
            self.initiator.local_data.metrics.states_refused.inc();
        }
        frame
    }

    async fn perform(
        &self,
        output: Output,
        to_peer: &mpsc::Sender<Frame>,
        run: &RunningComparison<'_>,
    ) -> Result<Option<Input>, ConnectionError> {
        let ours = &self.initiator.local_data;
        let lag_timeout = &run.lag_timeout;
        #[cfg(feature = "planted-bugs")]
        let output = crate::planted::alter_outgoing_compare(&ours.view(), output);
        let frame = match output {
            Output::Compare(compare) => Frame::Compare(compare),
            Output::Offer(offer) => Frame::Offer(offer),
            Output::Read(span) => {
                let listed = ours.list(span, SPAN_LIMITS.limits()).await?;
                let (listing, rest) = listed.map_or((None, None), |(l, rest)| (Some(l), rest));
                return Ok(Some(Input::Read { listing, rest }));
            }
            Output::Await { table, vector } => {
                ours.wait_until_applied(&vector, lag_timeout).await?;
                return Ok(Some(Input::Awaited { table }));
            }
            Output::Load { table, keys, vector } => {
                ours.wait_until_applied(&vector, lag_timeout).await?;
                let limits = OFFER_LIMITS.limits();
                let (vector, horizon, items) = ours.load(table, keys, limits).await?;
                return Ok(Some(Input::Loaded { vector, horizon, items }));
            }
            Output::Join { table, items, vector } => {
                ours.wait_until_applied(&vector, lag_timeout).await?;
                let authority_over = run.authority_over.to_vec();
                let theirs = vec![self.link.peer];
                let quarantined = run.progress.borrow().peer_quarantined().to_vec();
                let authority = MergeAuthority {
                    ours: authority_over,
                    theirs,
                    quarantined,
                    ..MergeAuthority::default()
                };
                let left_over = ours.join(table, items, authority, vector).await?;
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
        _ => ConnectionError::Unexpected { what: "expected a response" },
    }
}
