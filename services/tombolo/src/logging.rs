//! Logs go to standard error; a command's results go to standard output.

use std::io::{self, Write as _};

use tombolo_storage::with_causes;
use tombolo_topology::settings::{Log, LogFormat, LogLevel};
use tracing_subscriber::EnvFilter;

pub(crate) fn start(settings: &Log) -> anyhow::Result<()> {
    // actix logs invalid HTTP as an error, which would let any client fill the log.
    let dispatcher_level =
        if settings.level < LogLevel::Debug { "off" } else { settings.level.as_str() };
    let filter =
        format!("{},actix_http::h1::dispatcher={dispatcher_level}", settings.level.as_str());
    let filter = EnvFilter::try_new(filter)?;
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(io::stderr);
    let started = match settings.format {
        LogFormat::Text => builder.with_ansi(false).try_init(),
        LogFormat::Json => builder.json().try_init(),
    };
    started.map_err(|error| anyhow::anyhow!("logging cannot start: {error}"))
}

/// Prints an error with its causes.
pub(crate) fn print_error(error: &anyhow::Error) {
    // A failed write to standard error cannot be reported.
    writeln!(io::stderr(), "tombolo: {}", with_causes(&**error)).ok();
}

/// Prints and flushes a line on standard output.
pub(crate) fn print_line(line: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "{line}")?;
    out.flush()
}
