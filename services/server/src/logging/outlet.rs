//! An outlet writes lines to a stream on a thread of its own, so that no reader can hold up the process.
//!
//! Lines wait only for a reader that keeps up. They are dropped and counted if the write fails, if the reader
//! has stalled, or if the queue is full.

use core::sync::atomic::{AtomicU64, Ordering};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};

/// The most bytes that wait for the reader, beyond one line.
const QUEUE_BYTES_MAX: usize = 1 << 20;

/// A reader has stalled if one line takes longer than this. A flush waits as long at most.
const STALL_TIMEOUT: Duration = Duration::from_secs(1);

/// A handle on a stream's queue. The thread lives as long as the process.
#[derive(Debug)]
pub(super) struct Outlet(Arc<OutletState>);

#[derive(Debug)]
struct OutletState {
    queue: Mutex<LineQueue>,
    changed: Condvar,
    dropped: &'static AtomicU64,
}

#[derive(Debug, Default)]
struct LineQueue {
    lines: VecDeque<Vec<u8>>,
    bytes: usize,
    /// The start of the write that is under way.
    writing_since: Option<Instant>,
    /// The lines dropped since the queue was last written to its end.
    unreported: u64,
}

impl Outlet {
    /// Starts the thread. It calls `write` like `write(2)`, and `on_recovery` with the number of dropped lines
    /// once the stream has caught up again.
    pub(super) fn start(
        write: impl FnMut(&[u8]) -> io::Result<usize> + Send + 'static,
        dropped: &'static AtomicU64,
        on_recovery: fn(u64),
    ) -> io::Result<Self> {
        let shared =
            Arc::new(OutletState { queue: Mutex::default(), changed: Condvar::new(), dropped });
        let writer = Arc::clone(&shared);
        thread::Builder::new()
            .name("log".to_owned())
            .spawn(move || writer.run(write, on_recovery))?;
        Ok(Self(shared))
    }

    /// Queues `text`, which ends with a line break, or drops it. Never waits for the stream.
    pub(super) fn send(&self, text: Vec<u8>) {
        let mut queue = self.0.queue();
        if queue.is_stalled() || queue.bytes >= QUEUE_BYTES_MAX {
            return self.0.count_dropped(&mut queue);
        }
        queue.bytes += text.len();
        queue.lines.push_back(text);
        self.0.changed.notify_all();
    }

    /// Waits until all lines are written, unless the reader stalls.
    pub(super) fn flush(&self) {
        let is_busy = |queue: &mut LineQueue| {
            (queue.writing_since.is_some() || !queue.lines.is_empty()) && !queue.is_stalled()
        };
        self.0.changed.wait_while_for(&mut self.0.queue(), is_busy, STALL_TIMEOUT);
    }
}

impl OutletState {
    fn queue(&self) -> MutexGuard<'_, LineQueue> {
        self.queue.lock()
    }

    fn count_dropped(&self, queue: &mut LineQueue) {
        queue.unreported += 1;
        self.dropped.fetch_add(1, Ordering::Relaxed);
    }

    fn run(&self, mut write: impl FnMut(&[u8]) -> io::Result<usize>, on_recovery: fn(u64)) {
        let mut is_within_line = false;
        loop {
            let mut line = self.next_line();
            if is_within_line {
                // A full disk has cut the previous line short.
                line.insert(0, b'\n');
            }
            let written = write_most(&mut write, &line);
            is_within_line = line[..written].last().map_or(is_within_line, |last| *last != b'\n');
            let mut queue = self.queue();
            queue.writing_since = None;
            self.changed.notify_all();
            if written < line.len() {
                self.count_dropped(&mut queue);
            } else if queue.lines.is_empty() && queue.unreported > 0 {
                let lines = core::mem::take(&mut queue.unreported);
                drop(queue);
                on_recovery(lines);
            }
        }
    }

    fn next_line(&self) -> Vec<u8> {
        let mut queue = self.queue();
        loop {
            if let Some(line) = queue.lines.pop_front() {
                queue.bytes -= line.len();
                queue.writing_since = Some(Instant::now());
                return line;
            }
            self.changed.wait(&mut queue);
        }
    }
}

impl LineQueue {
    fn is_stalled(&self) -> bool {
        self.writing_since.is_some_and(|since| since.elapsed() >= STALL_TIMEOUT)
    }
}

/// Writes until the end or an error. Returns the number of bytes written.
fn write_most(write: &mut impl FnMut(&[u8]) -> io::Result<usize>, bytes: &[u8]) -> usize {
    let mut written = 0;
    while written < bytes.len() {
        match write(&bytes[written..]) {
            Ok(more @ 1..) => written += more,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Ok(0) | Err(_) => break,
        }
    }
    written
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, Sender, channel};

    use super::*;

    /// An outlet whose every write is shown to the test, and waits for the result that the test gives it.
    struct Scripted {
        outlet: Outlet,
        writes: Receiver<Vec<u8>>,
        results: Sender<io::Result<usize>>,
    }

    impl Scripted {
        fn start(on_recovery: fn(u64)) -> Self {
            let (shown, writes) = channel();
            let (results, given) = channel();
            let write = move |bytes: &[u8]| {
                shown.send(bytes.to_vec()).map_err(io::Error::other)?;
                given.recv().map_err(io::Error::other)?
            };
            let outlet = Outlet::start(write, Box::leak(Box::default()), on_recovery).unwrap();
            Self { outlet, writes, results }
        }

        #[track_caller]
        fn expect(&self, bytes: &[u8]) {
            assert_eq!(self.writes.recv().unwrap(), bytes);
        }

        fn dropped(&self) -> u64 {
            self.outlet.0.dropped.load(Ordering::Relaxed)
        }
    }

    #[test]
    fn a_failed_write_drops_its_line_and_the_next_begins_on_a_new_one() {
        static REPORTED: AtomicU64 = AtomicU64::new(0);
        let log = Scripted::start(|lines| REPORTED.store(lines, Ordering::Relaxed));
        let full = || Err(io::ErrorKind::StorageFull.into());
        for result in [Ok(2), full(), Err(io::ErrorKind::BrokenPipe.into()), Ok(7), Ok(5)] {
            log.results.send(result).unwrap();
        }
        for line in ["one\n", "two\n", "three\n", "four\n"] {
            log.outlet.send(line.into());
        }
        for bytes in ["one\n", "e\n", "\ntwo\n", "\nthree\n", "four\n"] {
            log.expect(bytes.as_bytes());
        }
        while REPORTED.load(Ordering::Relaxed) == 0 {
            thread::yield_now();
        }
        assert_eq!((log.dropped(), REPORTED.load(Ordering::Relaxed)), (2, 2));
    }

    #[test]
    fn a_stalled_reader_holds_up_neither_a_line_nor_a_flush() {
        let log = Scripted::start(|_| {});
        log.outlet.send("stuck\n".into());
        log.expect(b"stuck\n");
        log.outlet.flush();
        log.outlet.send("dropped\n".into());
        assert_eq!(log.dropped(), 1);

        log.results.send(Ok(6)).unwrap();
        while log.outlet.0.queue().is_stalled() {
            thread::yield_now();
        }
        log.outlet.send("later\n".into());
        log.expect(b"later\n");
    }

    #[test]
    fn lines_beyond_the_queue_are_dropped() {
        let log = Scripted::start(|_| {});
        log.outlet.send("slow\n".into());
        log.expect(b"slow\n");
        log.outlet.0.queue().writing_since = None;
        for _ in 0..5 {
            log.outlet.send(vec![b'\n'; QUEUE_BYTES_MAX / 2]);
        }
        assert_eq!((log.outlet.0.queue().bytes, log.dropped()), (QUEUE_BYTES_MAX, 3));
    }
}
