//! Times writes over HTTP. Timing a command would add its start, which takes longer than a local write.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use ureq::Agent;

use super::{RETRY_INTERVAL, TIMEOUT};
use crate::demo::plan::DemoRegion;

const SAMPLES: usize = 3;

/// Returns the median time of a write to the register table `table`, through the API listener of `region`.
/// A write that gets 503 or 504 is repeated, and does not count.
pub(super) async fn of_write(region: &DemoRegion, table: &str) -> anyhow::Result<Duration> {
    let agent: Agent =
        Agent::config_builder().proxy(None).timeout_global(Some(TIMEOUT)).build().into();
    // Each region writes its own item, so that these writes make no conflict.
    let url = format!("http://{}/v1/tables/{table}/items/timed-{}", region.api, region.name);
    let deadline = Instant::now() + TIMEOUT;
    let mut samples = Vec::new();
    while samples.len() < SAMPLES {
        let request = agent.put(&url).content_type("application/json");
        let write = move || {
            let began = Instant::now();
            request.send("1")?.body_mut().read_to_vec().map(|_| began.elapsed())
        };
        match tokio::task::spawn_blocking(write).await? {
            Ok(time) => samples.push(time),
            Err(ureq::Error::StatusCode(503 | 504)) if Instant::now() < deadline => {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            Err(error) => return Err(error).with_context(|| format!("cannot write to {url}")),
        }
    }
    samples.sort();
    Ok(samples[SAMPLES / 2])
}
