//! Sends raw probes over the same relay during the run. They measure the delay without the store.

use std::rc::Rc;
use std::time::Duration;

use anyhow::Context as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval};

use crate::cluster::EmulatedWan;

/// The interval between probes on one link.
const EVERY: Duration = Duration::from_millis(50);
/// Earlier probes are ignored, because they wait for the relay's emulated handshake.
const SETTLED_AFTER: Duration = Duration::from_secs(1);
/// A probe holds its link's number and its send time in nanoseconds since the start.
const BYTES: usize = 16;

/// A callback that receives each probe's source, destination and delay.
type OnArrival = dyn Fn(usize, usize, Duration);

/// Sends probes between all `names` until the future is dropped.
pub(super) async fn send(
    wan: &EmulatedWan,
    listener: &TcpListener,
    names: &[&str],
    on_arrival: Rc<OnArrival>,
) -> anyhow::Result<()> {
    let started = Instant::now();
    let places = 0..names.len();
    let pairs: Vec<_> =
        places.clone().flat_map(|from| places.clone().map(move |to| (from, to))).collect();
    let mut tasks = JoinSet::new();
    let links = pairs.iter().filter(|(from, to)| from != to);
    for (from, to) in links.clone() {
        let number = u64::try_from(from * names.len() + to)?;
        let stream = TcpStream::connect(wan.probe_address(names[*from], names[*to])?).await?;
        tasks.spawn_local(sender(stream, number, started));
    }
    for _ in links {
        let (stream, _) = listener.accept().await?;
        tasks.spawn_local(receiver(stream, names.len(), started, Rc::clone(&on_arrival)));
    }
    let ended = tasks.join_next().await.context("there is no link to probe")?;
    ended?.context("the network proxy closed a connection")
}

async fn sender(mut stream: TcpStream, number: u64, started: Instant) -> anyhow::Result<()> {
    stream.set_nodelay(true)?;
    let mut ticks = interval(EVERY);
    loop {
        ticks.tick().await;
        let sent_ns = u64::try_from(started.elapsed().as_nanos())?;
        let bytes = [number.to_le_bytes(), sent_ns.to_le_bytes()].concat();
        stream.write_all(&bytes).await?;
    }
}

async fn receiver(
    mut stream: TcpStream,
    places: usize,
    started: Instant,
    on_arrival: Rc<OnArrival>,
) -> anyhow::Result<()> {
    let mut bytes = [0; BYTES];
    loop {
        stream.read_exact(&mut bytes).await?;
        let arrived = started.elapsed();
        let (number, sent) = bytes.split_at(BYTES / 2);
        let number = usize::try_from(u64::from_le_bytes(number.try_into()?))?;
        let sent = Duration::from_nanos(u64::from_le_bytes(sent.try_into()?));
        if sent > SETTLED_AFTER {
            on_arrival(number / places, number % places, arrived.saturating_sub(sent));
        }
    }
}
