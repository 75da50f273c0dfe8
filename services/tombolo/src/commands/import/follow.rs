//! `tombolo import --follow` keeps the target equal to a source that is in use.
//!
//! One thread does the work. This one prints the status, so the lag keeps growing on the screen while a server hangs.

mod admission;
mod databases;
mod follower;
mod lag;
mod pass;
mod refusals;
mod session;
mod status;

use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use tombolo_server::Signals;

pub(super) use self::admission::ExtraKeys;
use self::status::{FollowPhase, SharedStatus};
use super::route::Route;
use crate::failure::CliError;
use crate::output::{Printer, print_note};

const STATUS_INTERVAL: Duration = Duration::from_secs(1);
const TICK: Duration = Duration::from_millis(20);
/// A server that is silent for this time counts as disconnected.
const FOLLOW_SILENCE_MAX: Duration = Duration::from_secs(30);
/// After a signal, the command waits this long for the changes before it.
const FOLLOW_STOP_WAIT_MAX: Duration = Duration::from_secs(5);

const ADVICE: &str = "keyspace events can be dropped, so it is safe to switch only after `tombolo import --compare` \
                      has found no difference; end this command before the writers switch";

type FollowerThread = JoinHandle<Result<(), CliError>>;

pub(super) fn run(
    mut route: Route,
    extra: ExtraKeys,
    printer: &mut Printer,
) -> Result<(), CliError> {
    route.from.timeout = FOLLOW_SILENCE_MAX;
    route.to.timeout = FOLLOW_SILENCE_MAX;
    let status = Arc::new(SharedStatus::default());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let worker = runtime.map_err(CliError::Runtime)?.block_on(async {
        let signals = Signals::catch().map_err(CliError::Runtime)?;
        let shared = Arc::clone(&status);
        let worker = thread::spawn(move || follower::follow(&route, extra, &shared));
        report(signals, &worker, &status, printer).await.map(|()| worker)
    })?;
    let last = status.get();
    if last.phase != FollowPhase::Checking {
        printer.line(&last.stopped().line(printer.format))?;
        printer.flush()?;
    }
    // A thread that still waits for a server ends with the process.
    if worker.is_finished() {
        worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
    }
    if !last.has_caught_up() {
        print_note("the target had not caught up with the source; follow it again to complete it");
    }
    if last.not_written > 0 || last.has_expiring_fields { Err(CliError::LeftOut) } else { Ok(()) }
}

/// Prints the status until the follower has ended, or a signal has waited long enough.
async fn report(
    mut signals: Signals,
    worker: &FollowerThread,
    status: &SharedStatus,
    printer: &mut Printer,
) -> Result<(), CliError> {
    let mut shown = FollowPhase::Checking;
    let mut shown_at = Instant::now();
    while !worker.is_finished() {
        tokio::select! {
            () = signals.next() => {
                if status.get().signalled_at.is_some() {
                    break;
                }
                status.update(|it| it.signalled_at = Some(Instant::now()));
            }
            () = tokio::time::sleep(TICK) => {}
        }
        let now = status.get();
        if now.signalled_at.is_some_and(|at| at.elapsed() > FOLLOW_STOP_WAIT_MAX) {
            break;
        }
        if now.phase != shown || shown_at.elapsed() >= STATUS_INTERVAL {
            if shown == FollowPhase::Checking && now.phase != shown {
                print_note(ADVICE);
            }
            printer.line(&now.line(printer.format))?;
            printer.flush()?;
            shown = now.phase;
            shown_at = Instant::now();
        }
    }
    Ok(())
}
