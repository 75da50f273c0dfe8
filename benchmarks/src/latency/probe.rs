//! Sends raw probes over the same relay during the run. They measure the delay without the store.

use std::cell::RefCell;
use std::time::Duration;

use futures_util::future::{try_join, try_join_all};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, interval};

use super::findings::LatencyResults;
use crate::cluster::{EmulatedWan, PLACES};
use crate::load;

/// The interval between probes on one link.
const EVERY: Duration = Duration::from_millis(50);
/// Earlier probes are ignored, because they wait for the relay's emulated handshake.
const SETTLED_AFTER: Duration = Duration::from_secs(1);

/// Sends probes over all links until the future is dropped or a connection fails.
pub(super) async fn send(
    wan: &EmulatedWan,
    listener: &TcpListener,
    findings: &RefCell<LatencyResults>,
) -> anyhow::Result<()> {
    let started = Instant::now();
    // A probe holds its link's index, and its send time in nanoseconds since the start.
    let transmit = async |link: usize| -> anyhow::Result<()> {
        let [from, to] = findings.borrow().links[link].ends.map(|end| PLACES[end]);
        let mut stream = TcpStream::connect(wan.probe_address(from, to)?).await?;
        stream.set_nodelay(true)?;
        let mut ticks = interval(EVERY);
        loop {
            ticks.tick().await;
            let probe = [link as u64, started.elapsed().as_nanos().try_into()?];
            stream.write_all(probe.map(u64::to_be_bytes).as_flattened()).await?;
        }
    };
    let receive = async || -> anyhow::Result<()> {
        let (mut stream, _) = listener.accept().await?;
        loop {
            let link = usize::try_from(stream.read_u64().await?)?;
            let sent = Duration::from_nanos(stream.read_u64().await?);
            if sent > SETTLED_AFTER {
                let took = (started + sent).elapsed();
                load::record(&mut findings.borrow_mut().links[link].probes, took);
            }
        }
    };
    let links = 0..findings.borrow().links.len();
    try_join_all(links.map(|link| try_join(transmit(link), receive()))).await.map(drop)
}
