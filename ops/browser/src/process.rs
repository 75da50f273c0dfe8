//! Processes that end with the test, and ports for them.

use std::fs::{self, File};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use tempfile::TempDir;

/// Kills its own process group when standard input closes, so also when the test is killed.
const SUPERVISOR: &str = r#""$@" & read -r _; kill -KILL 0"#;
const PORTS_PER_BLOCK: u16 = 25;

/// A program with its children and a temporary folder. Dropping it kills them.
pub(crate) struct ProcessGroup {
    supervisor: Child,
    folder: TempDir,
}

impl ProcessGroup {
    /// Starts `program`. `configure` gets the folder, and adds arguments and variables.
    pub(crate) fn start(program: &str, configure: impl FnOnce(&mut Command, &Path)) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let output = |name| File::create(folder.path().join(name)).unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", SUPERVISOR, "sh", program]).process_group(0);
        command.stdin(Stdio::piped()).stdout(output("stdout")).stderr(output("stderr"));
        configure(&mut command, folder.path());
        Self { supervisor: command.spawn().unwrap(), folder }
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Reads `stdout` or `stderr` from its beginning.
    pub(crate) fn output(&self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.folder.path().join(name)).unwrap()).into_owned()
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // Waiting closes the supervisor's standard input.
        self.supervisor.wait().unwrap();
        if std::thread::panicking() {
            eprintln!("{}{}", self.output("stdout"), self.output("stderr"));
        }
    }
}

/// The first of a block of free ports, between those of the clients' tests and of outgoing connections.
pub(crate) fn free_ports() -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let mut blocks = (0..140).map(|_| {
        let nth = (std::process::id() + NEXT.fetch_add(1, Ordering::Relaxed)) % 140;
        29_200 + u16::try_from(nth).unwrap() * PORTS_PER_BLOCK
    });
    let is_free = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
    blocks.find(|first| (*first..first + PORTS_PER_BLOCK).all(is_free)).unwrap()
}
