//! Tests the writer against a server that stalls.

use std::cell::Cell;
use std::rc::Rc;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{LocalSet, spawn_local};

use super::*;

const STALL: Duration = Duration::from_millis(500);

/// A server that responds at once, except during one stall.
#[derive(Debug)]
struct Stub {
    stalls_at: Instant,
    held: Cell<usize>,
}

impl Stub {
    async fn accept(self: Rc<Self>, listener: TcpListener) {
        while let Ok((client, _)) = listener.accept().await {
            spawn_local(Rc::clone(&self).serve(client));
        }
    }

    async fn serve(self: Rc<Self>, mut client: TcpStream) {
        let mut request = [0; 4_096];
        while client.read(&mut request).await.is_ok_and(|bytes| bytes > 0) {
            let now = Instant::now();
            let end = self.stalls_at + STALL;
            if (self.stalls_at..end).contains(&now) {
                self.held.set(self.held.get() + 1);
                sleep_until(end).await;
            }
            let answer = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}";
            client.write_all(answer).await.unwrap();
        }
    }
}

#[test]
fn a_stall_delays_all_due_writes() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    LocalSet::new().block_on(&runtime, async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let pools = vec![ConnectionPool::new(listener.local_addr().unwrap())];
        let stalls_at = Instant::now() + STALL;
        let stub = Rc::new(Stub { stalls_at, held: Cell::new(0) });
        spawn_local(Rc::clone(&stub).accept(listener));

        let findings = RefCell::new(LatencyResults::new(1).unwrap());
        let warm_up = Duration::ZERO;
        let measured = 3 * STALL;
        let mut writers = PacedWriters { pools, per_second: 1_000, warm_up, measured, written: 0 };
        writers.run(&findings).await.unwrap();

        let latency_ns: hdrhistogram::Histogram<u64> =
            findings.into_inner().writes.into_iter().sum();
        assert_eq!(latency_ns.len(), 1_500);
        let p99 = Duration::from_nanos(latency_ns.value_at_quantile(0.99));
        assert!(p99 > STALL * 9 / 10, "{p99:?}");
        let late = latency_ns.count_between(100_000_000, u64::MAX);
        let held = stub.held.get();
        assert!(held <= CLIENTS && late > 350, "{late} were late, of which {held} were under way");
    });
}
