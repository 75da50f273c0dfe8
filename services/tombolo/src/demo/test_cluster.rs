//! `tombolo test-cluster` runs a demo that a test controls, with one line of JSON for each command and answer.
//!
//! A killed test cannot clean up, but the kernel closes its pipes. So this process owns the regions and their
//! directory, and removes both when its input ends. The fixtures of the clients only pass commands on.
//!
//! This process also signs JWTs, because Python's standard library cannot. It cuts links in the demo's relay. That
//! works while a region is down, and a region cannot tell it from a partition.

mod cluster;
mod convergence;
mod issuer;
mod options;
mod ports;
mod process;

use std::{io, thread};

use anyhow::Context as _;
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};
use tombolo_server::{Signals, logging, open_files};
use tombolo_storage::with_causes;

pub(super) use self::cluster::TestCluster;
pub(super) use self::options::ClusterOptions;

pub(crate) fn run() -> anyhow::Result<()> {
    open_files::raise_limit();
    let (sender, lines) = mpsc::channel(64);
    let (open, closed) = oneshot::channel::<()>();
    let read = move || {
        for line in io::stdin().lines().map_while(Result::ok) {
            if sender.blocking_send(line).is_err() {
                break;
            }
        }
        drop(open);
    };
    thread::Builder::new().name("input".to_owned()).spawn(read)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let mut signals = Signals::catch().context("cannot install signal handlers")?;
        tokio::select! {
            () = signals.next() => Ok(()),
            _ = closed => Ok(()),
            ended = Box::pin(serve(lines)) => ended.inspect_err(print_failure),
        }
    })
}

/// Starts the cluster that the first line describes, and answers the others. Only a failed start is an error.
async fn serve(mut lines: mpsc::Receiver<String>) -> anyhow::Result<()> {
    let Some(first) = lines.recv().await else { return Ok(()) };
    let options = serde_json::from_str(&first).context("invalid options")?;
    let mut cluster = TestCluster::start(&options).await?;
    print(&cluster.describe());
    while let Some(line) = lines.recv().await {
        match cluster.execute(&line).await {
            Ok(answer) => print(&answer),
            Err(error) => print_failure(&error),
        }
    }
    Ok(())
}

fn print_failure(error: &anyhow::Error) {
    print(&json!({"error": with_causes(&**error)}));
}

fn print(answer: &Value) {
    logging::print_status(&answer.to_string());
}
