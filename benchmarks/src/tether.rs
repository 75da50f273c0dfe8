//! Ensures that no child process outlives the benchmark.
//!
//! Destructors end the children on return, error or panic. To cover SIGKILL, each child starts as this
//! executable, requests a parent-death signal and then executes the real program. The request and the pid
//! survive `exec`.

use std::env;
use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, bail};
use clap::Args;
use rustix::process::{Gid, Signal, Uid, getppid, set_parent_process_death_signal, setsid};
use rustix::thread::{set_thread_gid, set_thread_groups, set_thread_uid};

/// The program to execute and the parent to follow.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The parent's pid.
    #[arg(long)]
    parent: i32,
    /// The number of the parent-death signal.
    #[arg(long, default_value_t = Signal::KILL.as_raw())]
    signal: i32,
    /// The user and group to run as.
    #[arg(long)]
    user: Option<u32>,
    /// Begins a session.
    #[arg(long)]
    own_session: bool,
    /// The program and its arguments.
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    command: Vec<OsString>,
}

/// A child's process session. Under contention, Linux gives each session an equal share of CPU time, whatever
/// its thread count (`sched_autogroup_enabled`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProcessSession {
    /// A new session, as a service has.
    Own,
    /// The benchmark's session. Otherwise busy servers would starve the load and the relay.
    Shared,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct ChildOptions {
    /// The signal that the child gets when the calling thread ends.
    pub(crate) signal: Signal,
    /// The user and group id to run as, if not this process's.
    pub(crate) user: Option<u32>,
    pub(crate) session: ProcessSession,
}

impl ChildOptions {
    /// Returns options that kill the child with its parent.
    pub(crate) const fn kill(session: ProcessSession) -> Self {
        Self { signal: Signal::KILL, user: None, session }
    }

    /// Builds a command that runs `program` while the calling thread lives. The caller adds arguments.
    pub(crate) fn command(self, program: &Path) -> io::Result<Command> {
        let mut command = Command::new(env::current_exe()?);
        command.args(["tether", "--parent", &std::process::id().to_string()]);
        command.args(["--signal", &self.signal.as_raw().to_string()]);
        if let Some(user) = self.user {
            command.args(["--user", &user.to_string()]);
        }
        if self.session == ProcessSession::Own {
            command.arg("--own-session");
        }
        command.arg("--").arg(program);
        Ok(command)
    }
}

/// Executes the program. Returns only on failure.
pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    if let Some(user) = options.user {
        // Change the user first, since that clears the parent-death signal. No other thread exists yet.
        let become_user = || {
            set_thread_groups(&[])?;
            set_thread_gid(Gid::from_raw(user))?;
            set_thread_uid(Uid::from_raw(user))
        };
        become_user().with_context(|| format!("cannot become user {user}"))?;
    }
    let signal = Signal::from_named_raw(options.signal).context("unknown signal number")?;
    set_parent_process_death_signal(Some(signal)).context("cannot watch the parent process")?;
    // The parent may have exited before the signal was requested.
    if getppid().is_none_or(|parent| parent.as_raw_pid() != options.parent) {
        bail!("the parent process has exited");
    }
    if options.own_session {
        setsid().context("cannot start a new session")?;
    }
    let [program, arguments @ ..] = options.command.as_slice() else { bail!("nothing to run") };
    let failure = Command::new(program).args(arguments).exec();
    Err(failure).with_context(|| format!("cannot run {}", program.display()))
}
