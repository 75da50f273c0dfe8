//! Reserves ports for tests that run side by side.
//!
//! A test cannot hold a region's port, because the region must bind it, and again after a restart. So a test
//! process holds the first port of a block instead. No other test uses that block until the process ends.
//! The blocks lie below the ephemeral range, so outgoing connections take none of their ports.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::sync::Mutex;

const FIRST: u16 = 20_000;
const BLOCK_PORTS: u16 = 125;
const BLOCKS: u16 = 64;
/// The distance between the ports of two regions of a demo.
pub(crate) const DEMO_REGION_PORTS: u16 = 10;

struct Reserved {
    /// The first port of each block of this process.
    claims: Vec<TcpListener>,
    /// The ports of the latest block that no test has got.
    unused: Range<u16>,
}

static RESERVED: Mutex<Reserved> = Mutex::new(Reserved { claims: Vec::new(), unused: 0..0 });

impl Reserved {
    /// Returns the first of `count` consecutive ports, which nothing listens on.
    fn take(&mut self, count: u16) -> u16 {
        loop {
            if self.unused.len() < usize::from(count) {
                self.claim_block();
            }
            let first = self.unused.start;
            self.unused.start += count;
            if (first..first + count).all(|port| bind(port).is_some()) {
                return first;
            }
        }
    }

    fn claim_block(&mut self) {
        let mut firsts = (0..BLOCKS).map(|block| FIRST + block * BLOCK_PORTS);
        let Some(claim) = firsts.find_map(bind) else { panic!("all blocks of ports are taken") };
        let first = claim.local_addr().unwrap().port();
        self.unused = first + 1..first + BLOCK_PORTS;
        self.claims.push(claim);
    }
}

fn bind(port: u16) -> Option<TcpListener> {
    TcpListener::bind(loopback(port)).ok()
}

/// Returns the address of `port` on 127.0.0.1.
pub fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

/// Returns an address that nothing listens on, and that no other caller gets while this process runs.
pub fn free_address() -> SocketAddr {
    loopback(RESERVED.lock().unwrap().take(1))
}

/// Returns the base port for a demo with this many regions.
pub fn base_port(regions: u16) -> u16 {
    RESERVED.lock().unwrap().take(DEMO_REGION_PORTS * regions)
}
