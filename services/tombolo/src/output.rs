//! Prints a command's results to standard output: tables for people, JSON for programs.

mod grid;

use std::io::{self, BufWriter, IsTerminal as _, Stdout, Write as _};
use std::path::Path;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
pub(crate) use tombolo_server::logging::plain;

pub(crate) use self::grid::Grid;
use crate::cli::OutputFormat;
use crate::client::RestReply;

/// The longest value in a table, in characters.
const CHARS_MAX: usize = 60;

/// Buffered standard output. Text appears when the printer is flushed or dropped.
#[derive(Debug)]
pub(crate) struct Printer {
    pub(crate) format: OutputFormat,
    out: BufWriter<Stdout>,
    /// A remark that returns after each clearing of the screen.
    pinned: Option<String>,
}

impl Printer {
    pub(crate) fn new(format: OutputFormat) -> Self {
        Self { format, out: BufWriter::new(io::stdout()), pinned: None }
    }

    pub(crate) fn is_terminal(&self) -> bool {
        self.out.get_ref().is_terminal()
    }

    pub(crate) fn line(&mut self, line: &str) -> io::Result<()> {
        writeln!(self.out, "{line}")
    }

    pub(crate) fn out(&mut self) -> &mut impl io::Write {
        &mut self.out
    }

    /// Writes a table's pending rows, preceded by its header the first time.
    pub(crate) fn grid<const N: usize>(&mut self, grid: &mut Grid<N>) -> io::Result<()> {
        grid.write(&mut self.out)
    }

    /// Prints a remark to standard error, now and after each clearing of the screen.
    pub(crate) fn pin_note(&mut self, note: String) {
        print_note(&note);
        self.pinned = Some(note);
    }

    /// Tells people on standard error which region has served `reply`, and what it has done.
    pub(crate) fn note_action(&self, reply: &RestReply, action: &str) {
        if let (OutputFormat::Table, Some(region)) = (self.format, &reply.served_by) {
            print_note(&plain(&format!("{region} {action}")));
        }
    }

    /// Clears the screen of a terminal.
    pub(crate) fn clear(&mut self) -> io::Result<()> {
        self.out.write_all(b"\x1b[H\x1b[2J")?;
        if let Some(note) = self.pinned.as_ref().filter(|_| io::stderr().is_terminal()) {
            self.out.flush()?;
            print_note(note);
        }
        Ok(())
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Standard output for a command whose work is done before it prints. A closed pipe discards the rest, so
/// the exit code still gives the result.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LossyStdout;

impl io::Write for LossyStdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match io::stdout().write_all(bytes) {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error),
            _ => Ok(bytes.len()),
        }
    }

    /// Does nothing, because standard output flushes each line.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Prints a remark to standard error.
pub(crate) fn print_note(note: &str) {
    // A failed write to standard error cannot be reported.
    writeln!(io::stderr(), "tombolo: {note}").ok();
}

/// Creates a progress bar on standard error, if that is a terminal. Without a total in `bytes` it is a
/// spinner.
pub(crate) fn progress(bytes: Option<u64>) -> ProgressBar {
    let (template, bar) = match bytes {
        Some(bytes) => ("{bar:40} {bytes}/{total_bytes}, {msg}", ProgressBar::new(bytes)),
        None => ("{spinner} {msg}", ProgressBar::new_spinner()),
    };
    let style = ProgressStyle::with_template(template);
    bar.set_draw_target(ProgressDrawTarget::stderr());
    bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

/// Shows a spinner while `work` runs.
pub(crate) fn with_spinner<T>(message: &'static str, work: impl FnOnce() -> T) -> T {
    let spinner = progress(None).with_message(message);
    spinner.enable_steady_tick(Duration::from_millis(100));
    let result = work();
    spinner.finish_and_clear();
    result
}

/// Quotes `path` as one shell word.
pub(crate) fn quoted(path: impl AsRef<Path>) -> String {
    let path = path.as_ref().to_string_lossy();
    if path.chars().all(|c| c.is_alphanumeric() || "/._-@".contains(c)) {
        return path.into_owned();
    }
    format!("'{}'", path.replace('\'', r"'\''"))
}

/// Escapes `text` and truncates it to fit a cell.
pub(crate) fn brief(text: &str) -> String {
    match text.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => plain(&text[..end]) + "…",
        None => plain(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_quoted_only_if_a_shell_needs_it() {
        assert_eq!(quoted("target/release/tombolo"), "target/release/tombolo");
        assert_eq!(quoted("/it's here/tombolo"), r"'/it'\''s here/tombolo'");
    }

    #[test]
    fn a_long_value_is_cut_between_characters() {
        assert_eq!(brief(&"é".repeat(60)), "é".repeat(60));
        assert_eq!(brief(&"é".repeat(61)), "é".repeat(60) + "…");
    }
}
