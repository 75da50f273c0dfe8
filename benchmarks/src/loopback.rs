//! Measures the loopback round trip of one byte between two threads, the lower bound for any request.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;

/// The length of a probe round: some thousand round trips.
const PROBE_TIME: Duration = Duration::from_millis(250);

/// A connection to an echo thread.
#[derive(Debug)]
pub(crate) struct EchoProbe {
    stream: TcpStream,
}

impl EchoProbe {
    /// Connects to a thread that ends when this is dropped.
    pub(crate) fn start() -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let stream = TcpStream::connect(listener.local_addr()?)?;
        let (mut other, _) = listener.accept()?;
        stream.set_nodelay(true)?;
        other.set_nodelay(true)?;
        thread::Builder::new().name("echo".to_owned()).spawn(move || {
            let mut byte = [0];
            while other.read_exact(&mut byte).and_then(|()| other.write_all(&byte)).is_ok() {}
        })?;
        Ok(Self { stream })
    }

    /// Runs one round and records each round trip.
    pub(crate) fn run(&mut self, latency_ns: &mut Histogram<u64>) -> io::Result<()> {
        let begun = Instant::now();
        let mut sent = begun;
        while sent - begun < PROBE_TIME {
            let mut byte = [0];
            self.stream.write_all(&byte)?;
            self.stream.read_exact(&mut byte)?;
            let back = Instant::now();
            crate::load::record(latency_ns, back - sent);
            sent = back;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_comes_back_and_is_timed() {
        let mut latency_ns = Histogram::new_with_bounds(1_000, 60_000_000_000, 3).unwrap();
        EchoProbe::start().unwrap().run(&mut latency_ns).unwrap();
        assert!(!latency_ns.is_empty() && latency_ns.min() > 0);
    }
}
