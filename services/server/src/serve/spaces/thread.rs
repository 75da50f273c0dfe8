//! Each attempt to run a space has its own thread and actix system.
//!
//! The system's end stops every thread and task that the attempt has begun, also after a panic or in the middle of
//! a start.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;

use actix::System;
use anyhow::{Context as _, anyhow};
use tokio::sync::oneshot;
use tombolo_storage::in_current_space;

/// The usual stack of a main thread, on which `default` starts.
const STACK_BYTES: usize = 8 << 20;
const PANICKED: &str = "the space's thread has panicked; the log has the cause";

/// Runs `work` on a new thread, and waits for it.
pub(super) async fn run(
    work: impl AsyncFnOnce() -> anyhow::Result<()> + Send + 'static,
) -> anyhow::Result<()> {
    let (done, ended) = oneshot::channel();
    // A process that stops may have given up waiting.
    let run = in_current_space(move || drop(done.send(run_in_system(work))));
    thread::Builder::new()
        .name("space".to_owned())
        .stack_size(STACK_BYTES)
        .spawn(run)
        .context("cannot start the space's thread")?;
    ended.await.context(PANICKED)?
}

fn run_in_system(work: impl AsyncFnOnce() -> anyhow::Result<()>) -> anyhow::Result<()> {
    let system = System::new();
    let ended = catch_unwind(AssertUnwindSafe(|| system.block_on(work())));
    System::current().stop();
    system.run().context("cannot stop the space's threads")?;
    ended.unwrap_or_else(|_| Err(anyhow!(PANICKED)))
}

#[cfg(test)]
mod tests {
    use core::future::pending;

    use actix::Arbiter;

    use super::*;

    #[actix::test]
    async fn a_panic_is_an_error_and_ends_the_other_threads_of_the_attempt() {
        let (alive, ended) = oneshot::channel::<()>();
        let attempt = run(async move || {
            Arbiter::new().spawn(async move {
                let _alive = alive;
                pending::<()>().await;
            });
            panic!("planted");
        });
        assert_eq!(attempt.await.unwrap_err().to_string(), PANICKED);
        assert!(ended.await.is_err());
    }
}
