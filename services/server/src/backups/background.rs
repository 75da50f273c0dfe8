//! Blocking work on backups runs on detached threads, so that a stop need not wait for it.

use std::thread;

use anyhow::Context as _;
use tokio::sync::oneshot;
use tombolo_storage::in_current_space;

/// Runs `work` on a new thread. It goes on if the future is dropped.
pub(super) async fn detached<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> anyhow::Result<T> {
    let (reply, result) = oneshot::channel();
    thread::Builder::new().name("backup".to_owned()).spawn(in_current_space(move || {
        // The region may have stopped.
        reply.send(work()).ok();
    }))?;
    result.await.context("the backup's thread panicked")
}
