//! The relay thread runs all sockets and tasks on a runtime of its own.
//!
//! The thread builds and drops that runtime itself, so it can be started and stopped from inside another
//! runtime.

use std::io;
use std::net;
use std::sync::{Arc, mpsc};
use std::thread::{Builder, JoinHandle};

use tokio::net::TcpListener;
use tokio::runtime::{self, Runtime};
use tokio::sync::oneshot;

use crate::link::WanLink;
use crate::timer::TimerQueue;

/// A link and its non-blocking listener.
pub(crate) type BoundLink = (Arc<WanLink>, net::TcpListener);

/// The running thread. Dropping it stops and joins the thread.
#[derive(Debug)]
pub(crate) struct RelayThread {
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl RelayThread {
    /// Starts the thread and waits until it serves all links or fails.
    pub(crate) fn start(links: Vec<BoundLink>) -> io::Result<Self> {
        let (stop, stopped) = oneshot::channel();
        let (report, reported) = mpsc::sync_channel(1);
        let thread = Builder::new().name("wan-relay".to_owned()).spawn(move || {
            match serve(links) {
                Ok(runtime) => {
                    // The send fails only if the caller is gone, and then `stopped` completes too.
                    report.send(Ok(())).ok();
                    // A dropped sender also means stop.
                    runtime.block_on(stopped).ok();
                }
                Err(error) => drop(report.send(Err(error))),
            }
        })?;
        let relay = Self { stop: Some(stop), thread: Some(thread) };
        match reported.recv() {
            Ok(started) => started.map(|()| relay),
            Err(_) => Err(io::Error::other("the proxy thread exited during startup")),
        }
    }
}

impl Drop for RelayThread {
    fn drop(&mut self) {
        drop(self.stop.take());
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("the proxy thread panicked");
        }
    }
}

fn serve(links: Vec<BoundLink>) -> io::Result<Runtime> {
    let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
    let context = runtime.enter();
    let timers = TimerQueue::start()?;
    for (link, listener) in links {
        let listener = TcpListener::from_std(listener)?;
        runtime.spawn(link.serve(listener, Arc::clone(&timers)));
    }
    drop(context);
    Ok(runtime)
}
