//! Builds commands that take no settings from the caller's shell, and do not outlive the caller.
//!
//! Destructors end children on return and on panic, but none runs on SIGKILL. So a [`Tether`] starts a program
//! through `setpriv`, which asks for a parent-death signal. The request and the pid survive `exec`.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

use rustix::process::{Signal, getuid};

/// The prefixes of the variables that the binary reads.
const VARIABLE_PREFIXES: [&str; 3] = ["TOMBOLO_", "OTEL_", "AWS_"];
const NOBODY: u32 = 65_534;

/// A child's process session. Under contention, Linux gives each session an equal share of CPU time, whatever
/// its thread count (`sched_autogroup_enabled`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessSession {
    /// A new session, as a service has.
    Own,
    /// The caller's session. Otherwise busy servers would starve a benchmark's load and its relay.
    Shared,
}

/// The options of a child that ends with the thread that starts it.
#[derive(Debug, Clone, Copy)]
pub struct Tether {
    /// The signal that ends the child: SIGKILL, SIGTERM or SIGQUIT.
    pub signal: Signal,
    /// The user and group id to run as, if not this process's.
    pub user: Option<u32>,
    /// The child's session.
    pub session: ProcessSession,
}

impl Tether {
    /// Returns options that kill the child with its parent.
    pub fn kill(session: ProcessSession) -> Self {
        Self { signal: Signal::KILL, user: None, session }
    }

    /// Returns options for PostgreSQL, which refuses to run as root and leaks shared memory on SIGKILL.
    pub fn postgres(session: ProcessSession) -> Self {
        Self { signal: Signal::QUIT, user: getuid().is_root().then_some(NOBODY), session }
    }

    /// Builds a command that runs `program`. The caller adds arguments.
    pub fn command(self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("setpriv");
        command.arg("--pdeathsig").arg(match self.signal {
            Signal::KILL => "KILL",
            Signal::TERM => "TERM",
            Signal::QUIT => "QUIT",
            other => panic!("a child cannot be ended by {other:?}"),
        });
        if let Some(user) = self.user {
            let user = user.to_string();
            command.args(["--reuid", &user, "--regid", &user, "--clear-groups"]);
        }
        if self.session == ProcessSession::Own {
            command.arg("setsid");
        }
        command.arg(program);
        command
    }
}

/// Keeps the binary from inheriting settings, addresses and credentials.
pub fn without_settings(mut binary: Command) -> Command {
    for (name, _) in std::env::vars_os() {
        if VARIABLE_PREFIXES.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            binary.env_remove(name);
        }
    }
    binary
}

/// Makes `binary` run a region. The region ends with its parent, even if that is a wrapper script.
pub fn serve_command(mut binary: Command, settings_file: &Path) -> Command {
    binary.args(["serve", "--end-with-parent", "--config"]).arg(settings_file);
    binary
}

/// Makes `binary` run a demo, with its data in `folder/data`.
pub fn demo_command(
    mut binary: Command,
    folder: &Path,
    base_port: u16,
    regions: &[&str],
) -> Command {
    binary.args(["demo", "--regions", &regions.join(","), "--base-port", &base_port.to_string()]);
    binary.arg("--data-dir").arg(folder.join("data"));
    binary
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Process, eventually, is_gone};

    #[test]
    fn a_child_keeps_its_pid_and_ends_with_its_thread() {
        let starter = std::thread::spawn(|| {
            let mut command = Tether::kill(ProcessSession::Own).command("sh");
            command.args(["-c", "echo $$; exec sleep 1000"]);
            let mut process = Process::start(&mut command, Path::new("/dev/null"));
            assert_eq!(process.line(), process.pid().to_string());
            process
        });
        let process = starter.join().unwrap();
        eventually("the child ends", || is_gone(process.pid()));
    }
}
