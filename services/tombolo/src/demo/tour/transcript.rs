//! Prints the tour's chapters, explanations and commands to standard output.

use std::io::{self, IsTerminal as _, Write as _};
use std::{env, thread};

use anyhow::Context as _;
use tokio::sync::oneshot;

use crate::cli::TourArgs;
use crate::output::Grid;

#[derive(Debug)]
pub(super) struct Transcript {
    /// Each chapter but the first waits for Enter if this is true.
    pauses: bool,
    /// The full tour underlines its titles, so that they stand out from its explanations.
    underlines: bool,
    has_styles: bool,
    chapters: usize,
}

impl Transcript {
    pub(super) fn new(arguments: &TourArgs) -> Self {
        let is_plain = env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        Self {
            pauses: arguments.pause,
            underlines: arguments.full,
            has_styles: io::stdout().is_terminal() && !is_plain,
            chapters: 0,
        }
    }

    /// Begins the next chapter.
    pub(super) async fn chapter(&mut self, title: &str) -> anyhow::Result<()> {
        if self.pauses && self.chapters > 0 {
            print("\nPress Enter to go on.")?;
            read_line().await.context("cannot read standard input")?;
        }
        self.chapters += 1;
        let title = format!("{}. {title}", self.chapters);
        if self.underlines {
            print(&format!("\n\n{}\n{}", self.bold(&title), "=".repeat(title.len())))
        } else {
            self.say(&title)
        }
    }

    /// Prints a paragraph that stands out.
    pub(super) fn say(&self, text: &str) -> anyhow::Result<()> {
        print(&format!("\n{}", self.bold(text)))
    }

    /// Prints a command after its prompt. It is indented, so that the explanations stand out.
    pub(super) fn command(prompt: &str, command_line: &str) -> anyhow::Result<()> {
        print(&format!("  {prompt}$ {command_line}"))
    }

    /// Prints a command's output, or a remark on it.
    pub(super) fn result(text: &str) -> anyhow::Result<()> {
        text.lines().try_for_each(|line| print(&format!("    {line}")))
    }

    pub(super) fn table<const N: usize>(&self, grid: &mut Grid<N>) -> anyhow::Result<()> {
        let text = render(grid)?;
        let (header, rows) = text.trim_end().split_once('\n').context("the table has no rows")?;
        print(&format!("\n{}\n{rows}", self.bold(header)))
    }

    fn bold(&self, text: &str) -> String {
        if self.has_styles { format!("\x1b[1m{text}\x1b[0m") } else { text.to_owned() }
    }
}

pub(super) fn render<const N: usize>(grid: &mut Grid<N>) -> anyhow::Result<String> {
    let mut text = Vec::new();
    grid.write(&mut text)?;
    Ok(String::from_utf8(text)?)
}

/// Prints `text` as it is, and ends the line.
pub(super) fn print(text: &str) -> anyhow::Result<()> {
    writeln!(io::stdout(), "{text}").context("cannot write to standard output")
}

/// Waits for a line or for the end of the input. A thread of its own reads, so that a signal can end the wait.
async fn read_line() -> anyhow::Result<()> {
    let (sender, receiver) = oneshot::channel();
    // The receiver is gone if the tour was interrupted.
    let read = move || sender.send(io::stdin().read_line(&mut String::new())).ok();
    thread::Builder::new().name("input".to_owned()).spawn(read)?;
    receiver.await??;
    Ok(())
}
