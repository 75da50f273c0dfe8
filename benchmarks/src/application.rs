//! The `application` benchmark measures loading, updates of documents, the change feed, expiry and bounded
//! counters.

mod expiry;
mod fields;
mod loading;
mod stock;
mod streams;

use std::net::SocketAddr;
use std::time::Duration;

use clap::{Args, ValueEnum};
use serde::Serialize;
use serde_json::Value;

use crate::cluster::retry;
use crate::http;
use crate::run::{BenchRun, Benchmark};

const TIMEOUT: Duration = Duration::from_mins(1);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The parts to run.
    #[arg(long, default_value = "loading,fields,streams,expiry,stock", value_delimiter = ',')]
    parts: Vec<ApplicationPart>,
    /// The number of rounds. Expiry has one.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The number of items that expire.
    #[arg(long, default_value_t = 10_000_000, value_parser = clap::value_parser!(u32).range(100_000..))]
    expired: u32,
}

#[derive(Clone, Copy, Debug, Serialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
enum ApplicationPart {
    Loading,
    Fields,
    Streams,
    Expiry,
    Stock,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        for part in &self.parts {
            run.report.surroundings.sample().await?;
            match part {
                ApplicationPart::Loading => loading::measure(run, self.rounds).await?,
                ApplicationPart::Fields => fields::measure(run, self.rounds).await?,
                ApplicationPart::Streams => streams::measure(run, self.rounds).await?,
                ApplicationPart::Expiry => expiry::measure(run, self.expired).await?,
                ApplicationPart::Stock => stock::measure(run, self.rounds).await?,
            }
        }
        run.report.surroundings.sample().await
    }
}

/// Defines a table. A new cluster first has to record its protocol.
pub(crate) async fn define(
    server: SocketAddr,
    table: &str,
    definition: &Value,
) -> anyhow::Result<()> {
    let path = format!("/v1/tables/{table}");
    let define = async || http::call(server, "PUT", &path, Some(&definition.to_string())).await;
    retry(Duration::from_millis(100), TIMEOUT, define).await.map(drop)
}

/// Returns a distinct key. An odd multiplier scatters the keys over the table.
fn key(nth: u32) -> String {
    format!("user-{:08x}", nth.wrapping_mul(0x9e37_79b1))
}

/// Returns a value of 100 bytes.
fn value(nth: u32) -> String {
    format!(
        r#"{{"n":"{nth:010}","text":"{:073x}"}}"#,
        u128::from(nth).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
    )
}
