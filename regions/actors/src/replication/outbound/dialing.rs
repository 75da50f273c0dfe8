//! The outbound side dials a peer, and replaces a connection that is outdated or stays silent.
//!
//! The old connection goes on until its successor is open. If a silence ends before that, the dial is given up, and the
//! frame in transit survives.

use core::pin::{Pin, pin};
use core::time::Duration;

use futures_util::FutureExt as _;
use tokio::time::{sleep, timeout};
use tombolo_protocol::{Protocols, Purpose, Welcome};
use tombolo_replication::shipper::Limits;
use tombolo_replication::timeouts;
use tombolo_storage::journal::JournalReader;

use super::{LinkEvent, OutboundConnection};
use crate::host::Task;
use crate::host::clock::{monotonic_ms, ms};
use crate::peers::connection::{
    ConnectionError, FrameReader, FrameWriter, Silence, silence_changed,
};
use crate::peers::handshake::{dial, hello};
use crate::replication::padding;

/// The pause after a failed dial, while the old connection is open.
const REDIAL_PAUSE: Duration = Duration::from_millis(100);

/// A connection whose handshake is complete.
pub(super) struct OpenConnection {
    pub(super) reader: FrameReader,
    pub(super) writer: FrameWriter,
    pub(super) welcome: Welcome,
}

/// The connection in use, and the reasons to replace it.
struct CurrentConnection<'a> {
    shipping: Pin<&'a mut dyn Future<Output = ConnectionError>>,
    outdated: Task,
    silence: Silence,
}

impl OutboundConnection {
    /// Dials the peer and ships, until a connection ends without a successor.
    pub(crate) async fn run(
        self,
        limits: Limits,
        journal: JournalReader,
        report: impl AsyncFn(LinkEvent),
    ) -> ConnectionError {
        let mut opened = self.open().await;
        let began_ms = monotonic_ms();
        loop {
            let mut connection = match opened {
                Ok(connection) => connection,
                Err(error) => return error,
            };
            let outdated = connection.writer.outdated();
            let silence = connection.reader.watch_silence(self.silence_max);
            let log = journal.log_for_peers();
            let shipping = pin!(self.ship(connection, silence.clone(), limits, log, &report));
            let current = CurrentConnection { shipping, outdated, silence };
            opened = self.successor(current, began_ms, &report).await;
        }
    }

    /// Runs `current` until it ends or another connection is open. The first of the series began at `began_ms`.
    async fn successor(
        &self,
        current: CurrentConnection<'_>,
        began_ms: u64,
        report: impl AsyncFn(LinkEvent),
    ) -> Result<OpenConnection, ConnectionError> {
        let CurrentConnection { mut shipping, mut outdated, mut silence } = current;
        loop {
            let is_outdated = tokio::select! {
                biased;
                ended = &mut shipping => return Err(ended),
                () = &mut outdated => true,
                () = self.wait_for_lasting_silence(&mut silence, began_ms) => false,
            };
            let mut pause = Duration::ZERO;
            loop {
                let mut opening = pin!(sleep(pause).then(|()| self.open()));
                let opened = tokio::select! {
                    biased;
                    opened = &mut opening => opened,
                    // The peer ends the old connection when it accepts the new one.
                    _ = &mut shipping => return opening.await,
                    Ok(_) = silence.wait_for(|is_silent| !is_silent), if !is_outdated => break,
                };
                match opened {
                    Err(error) if !is_outdated && error.may_be_slowness() => {
                        report(LinkEvent::Down(error)).await;
                        pause = REDIAL_PAUSE;
                    }
                    opened => return opened,
                }
            }
        }
    }

    /// Returns once a silence has lasted for longer than the frames in transit have taken.
    async fn wait_for_lasting_silence(&self, silence: &mut Silence, began_ms: u64) {
        let silence_ms_max = ms(self.silence_max);
        loop {
            while !*silence.borrow_and_update() {
                silence_changed(silence).await;
            }
            let heard_ms = monotonic_ms().saturating_sub(silence_ms_max);
            let answered_ms = self.link.progress().round_trip_began_ms.max(began_ms);
            let in_transit_ms = heard_ms.saturating_sub(answered_ms);
            let left_ms = timeouts::redial_after_ms(silence_ms_max, in_transit_ms) - silence_ms_max;
            if timeout(Duration::from_millis(left_ms), silence_changed(silence)).await.is_err() {
                return;
            }
        }
    }

    /// Opens a connection. After a handshake has timed out, the next one gets more time.
    async fn open(&self) -> Result<OpenConnection, ConnectionError> {
        let opened = self.handshake(self.handshake_max()).await;
        let has_timed_out = opened.as_ref().is_err_and(ConnectionError::is_handshake_timeout);
        let mut health = self.link.health();
        health.handshake_timeouts = if has_timed_out { health.handshake_timeouts + 1 } else { 0 };
        opened
    }

    /// Returns the time that a handshake with the peer may take.
    pub(super) fn handshake_max(&self) -> Duration {
        let timeouts = self.link.health().handshake_timeouts;
        let limit_ms = timeouts::handshake_ms(ms(self.dial_timeout), timeouts);
        self.link.with_queue_allowance(Duration::from_millis(limit_ms))
    }

    async fn handshake(&self, wait: Duration) -> Result<OpenConnection, ConnectionError> {
        let vector = (**self.views.load().vector()).clone();
        let hello = hello(&self.cluster, self.own, vector, Purpose::Replicate);
        let (mut reader, mut writer, welcome) =
            dial(&self.link.endpoint, hello, self.link.peer, wait).await?;
        if welcome.protocol >= Protocols::WITH_PADDING {
            padding::send(&mut reader, &mut writer, wait).await?;
        }
        Ok(OpenConnection { reader, writer, welcome })
    }
}
