//! Logs go to standard error; a command's results go to standard output.
//!
//! A process that runs regions [detaches](detach) both streams. Their readers can then end, stall or run out
//! of space without any effect on it.

mod escape;
mod outlet;

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::panic::PanicHookInfo;
use std::sync::OnceLock;

use anyhow::Context as _;
use tombolo_api::DROPPED_LOG_LINES;
use tombolo_settings::{Log, LogFormat, LogLevel};
use tombolo_storage::{current_space, with_causes};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

pub use self::escape::plain;
use self::outlet::Outlet;

static STDOUT: OnceLock<Outlet> = OnceLock::new();
static STDERR: OnceLock<Outlet> = OnceLock::new();

/// Sends all later lines and panics through outlets. The process must [`flush`] before it exits.
pub fn detach() -> anyhow::Result<()> {
    let report =
        |lines| tracing::warn!(lines, "dropped log lines because the output was blocked or failed");
    // These writes bypass the standard library's locks and buffers.
    let out = |bytes: &[u8]| Ok(rustix::io::write(io::stdout(), bytes)?);
    let errors = |bytes: &[u8]| Ok(rustix::io::write(io::stderr(), bytes)?);
    let out = Outlet::start(out, &DROPPED_LOG_LINES, report).context("cannot start logging")?;
    let errors =
        Outlet::start(errors, &DROPPED_LOG_LINES, report).context("cannot start logging")?;
    STDOUT.get_or_init(|| out);
    STDERR.get_or_init(|| errors);
    std::panic::set_hook(Box::new(print_panic));
    Ok(())
}

/// Starts a region's log, detached.
pub(crate) fn start(settings: &Log) -> anyhow::Result<()> {
    detach()?;
    let filter: Targets = directives(settings.level).parse()?;
    let subscriber = tracing_subscriber::registry().with(filter);
    let lines = tracing_subscriber::fmt::layer().with_writer(|| EventWriter);
    let started = match settings.format {
        LogFormat::Text => subscriber.with(lines.with_ansi(false)).try_init(),
        LogFormat::Json => subscriber.with(lines.json()).try_init(),
    };
    started.map_err(|error| anyhow::anyhow!("cannot start logging: {error}"))
}

/// Returns the filter for `level`. Below debug, actix may log only faults of the server. It narrates its start
/// and stop as info, and logs invalid HTTP as an error, which would let any client fill the log.
/// h2 may log nothing, because it would quote headers.
fn directives(level: LogLevel) -> String {
    if level >= LogLevel::Debug {
        return format!("{level},h2=off");
    }
    format!("{level},h2=off,actix={},actix_http::h1::dispatcher=off", level.min(LogLevel::Warn))
}

/// Waits for the lines that a healthy reader has not got yet.
pub fn flush() {
    [&STDOUT, &STDERR].into_iter().filter_map(OnceLock::get).for_each(Outlet::flush);
}

/// Prints an error with its causes.
pub fn print_error(error: &anyhow::Error) {
    print_note(&format!("tombolo: {}", with_causes(&**error)));
}

/// Prints a line on standard error.
pub fn print_note(line: &str) {
    print(&STDERR, io::stderr(), line);
}

/// Prints a status line on standard output. Unlike a command's result, it may be lost.
pub fn print_status(line: &str) {
    print(&STDOUT, io::stdout(), line);
}

fn print(outlet: &OnceLock<Outlet>, mut stream: impl Write, line: &str) {
    let line = format!("{line}\n").into_bytes();
    let Some(outlet) = outlet.get() else {
        // A failed write cannot be reported.
        return drop(stream.write_all(&line));
    };
    // Both streams may go to one place, so keep their order.
    flush();
    outlet.send(line);
    outlet.flush();
}

fn print_panic(panic: &PanicHookInfo<'_>) {
    // Only the kernel knows the names that we give to the threads of actix.
    let thread = rustix::thread::name().unwrap_or_else(|_| c"<unnamed>".to_owned());
    let space = current_space().map(|name| format!(" space={name}")).unwrap_or_default();
    let text = format!("thread '{}'{space} {panic}", thread.to_string_lossy());
    let backtrace = Backtrace::capture();
    match backtrace.status() {
        BacktraceStatus::Captured => print_note(&format!("{text}\n{backtrace}")),
        _ => print_note(&text),
    }
}

/// Adds the field `space` to a line of JSON or text.
fn with_space(line: &str, space: &str) -> String {
    let line = line.trim_end();
    if let Some(members) = line.strip_prefix('{') {
        return format!("{{\"space\":\"{space}\",{members}\n");
    }
    let field = format!("space={space}");
    if line.split(' ').any(|word| word == field) {
        format!("{line}\n")
    } else {
        format!("{line} {field}\n")
    }
}

/// Takes the subscriber's events, each of which comes in one write.
struct EventWriter;

impl Write for EventWriter {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        if let Some(outlet) = STDERR.get() {
            outlet.send(match current_space() {
                Some(space) => with_space(&String::from_utf8_lossy(event), space.as_str()).into(),
                None => event.to_vec(),
            });
        }
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
