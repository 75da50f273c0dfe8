//! A region ships all its writes in one ordered stream. A load that writes 20 MB in a second fills a line of 10 Mbit/s
//! for 24 s, and every write that needs another region fails meanwhile.
//!
//! So bulk commands send each write through a pacer. It asks the region for its backlog, and holds the write back
//! while the [window](window::SendWindow) is full. It promises no copies: the end of a load waits for nothing.

mod rest;
mod window;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use indicatif::ProgressBar;
use parking_lot::{Condvar, Mutex, MutexGuard};
use tombolo_bodies::backlog::BacklogEntryBody;

pub(super) use self::rest::RestPacer;
use self::window::{Notice, POLL_INTERVAL, SendWindow, Step, WAIT_MAX, Writes};
use crate::cli::PacingArgs;
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// The backpressure of one load. Its threads share it.
#[derive(Debug)]
pub(super) struct Pacer {
    is_on: AtomicBool,
    window: Mutex<SendWindow>,
    /// Notified when a write ends, and when the region has reported its backlog.
    changed: Condvar,
}

/// The room of one write in the window. Drop it once the region has answered.
#[derive(Debug)]
pub(super) struct WritePermit<'a> {
    pacer: &'a Pacer,
    write: Writes,
}

impl Pacer {
    pub(super) fn new(arguments: PacingArgs) -> Self {
        Self {
            is_on: AtomicBool::new(!arguments.no_pacing),
            window: Mutex::new(SendWindow::new(Instant::now())),
            changed: Condvar::new(),
        }
    }

    /// Admits all further writes at once.
    pub(super) fn turn_off(&self) {
        self.is_on.store(false, Ordering::Relaxed);
    }

    /// Returns true if a request of `bytes` should be split, because it would take much of the window.
    pub(super) fn is_too_large(&self, bytes: usize) -> bool {
        self.is_on.load(Ordering::Relaxed) && bytes as u64 > self.window().request_bytes()
    }

    /// Waits until a write of `bytes` may be sent. `read_backlog` asks the region, and its failure ends the wait.
    pub(super) fn admit(
        &self,
        bytes: usize,
        bar: &ProgressBar,
        mut read_backlog: impl FnMut() -> Result<Vec<BacklogEntryBody>, CliError>,
    ) -> Result<Option<WritePermit<'_>>, CliError> {
        let mut window = self.window();
        while self.is_on.load(Ordering::Relaxed) {
            match window.next_step(Instant::now(), bytes as u64) {
                Step::Send(write) => return Ok(Some(WritePermit { pacer: self, write })),
                Step::Wait => {
                    self.changed.wait_for(&mut window, POLL_INTERVAL);
                }
                Step::Poll(poll) => {
                    drop(window);
                    let backlog = read_backlog();
                    window = self.window();
                    self.changed.notify_all();
                    let backlog = backlog.inspect_err(|_| window.record_failure(poll))?;
                    if let Some(notice) = window.record_backlog(Instant::now(), poll, backlog) {
                        bar.suspend(|| print_note(&describe(&notice)));
                    }
                }
            }
        }
        Ok(None)
    }

    fn window(&self) -> MutexGuard<'_, SendWindow> {
        self.window.lock()
    }
}

impl WritePermit<'_> {
    /// Gives the room back, because the region has refused the write.
    pub(super) fn cancel(mut self) {
        self.pacer.window().cancel(&mut self.write);
    }
}

impl Drop for WritePermit<'_> {
    fn drop(&mut self) {
        self.pacer.window().record_written(self.write);
        self.pacer.changed.notify_all();
    }
}

fn describe(notice: &Notice) -> String {
    let (Notice::Waiting(regions) | Notice::GivingUp(regions)) = notice;
    let regions = regions.iter().map(|region| plain(region)).collect::<Vec<_>>().join(", ");
    match notice {
        Notice::Waiting(_) => format!(
            "waiting for {regions} to keep up, so that the load does not delay other writes; --no-pacing turns this off"
        ),
        Notice::GivingUp(_) => format!(
            "no longer waiting for {regions}: writes of {} s ago have not arrived there",
            WAIT_MAX.as_secs()
        ),
    }
}
