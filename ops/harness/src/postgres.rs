//! This module runs temporary PostgreSQL servers on loopback, for tests and benchmarks.
//!
//! It finds the programs on the `PATH`, or else in Debian's folder. A server ends with the thread that started it.

mod pooler;

use std::fs::{self, File, Permissions};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

pub use self::pooler::Pooler;
use crate::{ProcessSession, Tether, free_address};

/// The server logs this once it accepts connections, as a primary or as a standby.
const READY_MESSAGE: &str = "database system is ready to accept";

/// A server that trusts the user `postgres`. Dropping it stops it and removes its files.
#[derive(Debug)]
pub struct Server {
    folder: TempDir,
    port: u16,
    process: Option<Child>,
}

impl Server {
    /// Starts an empty server without standbys. A region needs `storage.single_copy` for it.
    pub fn new() -> io::Result<Self> {
        Self::new_in(&std::env::temp_dir())
    }

    /// Starts an empty server with its files below `parent`.
    pub fn new_in(parent: &Path) -> io::Result<Self> {
        let mut server = Self::empty(parent)?;
        let options =
            ["--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync", "--username=postgres"];
        output(server.command("initdb").args(options))?;
        server.configure(
            "listen_addresses = '127.0.0.1'\nunix_socket_directories = ''\nwal_keep_size = 1GB",
        )?;
        server.start()?;
        Ok(server)
    }

    /// Starts a standby. From now on, each commit waits for one of this server's standbys.
    pub fn standby(&self) -> io::Result<Self> {
        self.configure("synchronous_standby_names = 'ANY 1 (*)'")?;
        let mut standby = self.copy()?;
        standby.write("standby.signal", b"")?;
        standby.follow(self)?;
        standby.start()?;
        Ok(standby)
    }

    /// Returns a stopped server with a base backup of this one.
    pub fn copy(&self) -> io::Result<Self> {
        let copy = Self::empty(self.folder.path().parent().unwrap_or(Path::new("/")))?;
        let options =
            ["--checkpoint=fast", "--no-sync", "--no-manifest", "--pgdata=data", "--dbname"];
        output(copy.command("pg_basebackup").args(options).arg(self.url()))?;
        Ok(copy)
    }

    /// Restarts this server on the files of a [copy](Self::copy).
    pub fn restore(&mut self, mut copy: Self) -> io::Result<()> {
        self.crash()?;
        std::mem::swap(&mut self.folder, &mut copy.folder);
        self.start()
    }

    /// Makes this standby replicate from `primary`.
    pub fn follow(&self, primary: &Self) -> io::Result<()> {
        self.configure(&format!(
            "primary_conninfo = '{}'\nwal_retrieve_retry_interval = 100",
            primary.url()
        ))
    }

    /// Returns the port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the id of the server's first process, while it runs.
    pub fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(Child::id)
    }

    /// Returns the value for `storage.url`.
    pub fn url(&self) -> String {
        Self::url_of(&[self])
    }

    /// Returns a URL that lists all `servers`.
    pub fn url_of(servers: &[&Self]) -> String {
        let hosts: Vec<_> =
            servers.iter().map(|server| format!("127.0.0.1:{}", server.port)).collect();
        format!("postgres://postgres@{}/postgres", hosts.join(","))
    }

    /// Runs `sql`, and returns a line for each row.
    pub fn query(&self, sql: &str) -> io::Result<String> {
        let options = ["--no-psqlrc", "--no-align", "--tuples-only", "--quiet", "--no-password"];
        output(self.command("psql").args(options).args(["--command", sql]).arg(self.url()))
    }

    /// Runs a client such as `pg_dump` in this server's folder, and returns what it has printed.
    pub fn run_program(&self, program: &str, arguments: &[&str]) -> io::Result<String> {
        output(self.command(program).args(arguments))
    }

    /// Adds `lines` to the settings. A running server reloads them soon.
    pub fn configure(&self, lines: &str) -> io::Result<()> {
        let mut settings = File::options().append(true).open(self.file("postgresql.conf"))?;
        writeln!(settings, "{lines}")?;
        self.signal(Signal::HUP)
    }

    /// Writes a private file into the data directory.
    pub fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        fs::write(self.file(name), bytes)?;
        fs::set_permissions(self.file(name), Permissions::from_mode(0o600))?;
        chown(self.file(name), user(), user())
    }

    /// Starts a stopped server, and waits until it accepts connections.
    pub fn start(&mut self) -> io::Result<()> {
        let (log, writer) = io::pipe()?;
        let port = self.port.to_string();
        self.process = Some(
            self.command("postgres")
                .args(["-p", &port])
                .stdout(Stdio::null())
                .stderr(writer)
                .spawn()?,
        );
        let mut log = BufReader::new(log);
        let mut text = String::new();
        while !text.contains(READY_MESSAGE) {
            if log.read_line(&mut text)? == 0 {
                self.crash()?;
                return Err(io::Error::other(text));
            }
        }
        // A full pipe would block the server, so a thread keeps reading its log.
        let mut file = File::create(self.folder.path().join("log"))?;
        std::thread::spawn(move || io::copy(&mut log, &mut file));
        Ok(())
    }

    /// Ends all of the server's processes at once, without a checkpoint. SIGKILL would leak shared memory.
    pub fn crash(&mut self) -> io::Result<()> {
        self.signal(Signal::QUIT)?;
        if let Some(mut process) = self.process.take() {
            process.wait()?;
        }
        Ok(())
    }

    fn empty(parent: &Path) -> io::Result<Self> {
        let folder = TempDir::with_prefix_in("postgres-", parent)?;
        chown(&folder, user(), user())?;
        Ok(Self { folder, port: free_address().port(), process: None })
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join("data").join(name)
    }

    fn signal(&self, signal: Signal) -> io::Result<()> {
        if let Some(process) = &self.process {
            kill_process(Pid::from_child(process), signal)?;
        }
        Ok(())
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Tether::postgres(ProcessSession::Shared).command(find(program));
        command.current_dir(&self.folder).stdin(Stdio::null());
        command.env_clear().env("PGDATA", "data");
        command
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // If this fails, the server still ends with its thread.
        self.crash().ok();
    }
}

fn user() -> Option<u32> {
    Tether::postgres(ProcessSession::Shared).user
}

/// Returns the program from the first installation that has a server.
fn find(program: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let mut folders =
        std::env::split_paths(&path).chain(versions.map(|entry| entry.path().join("bin")));
    // Only some of the programs may be linked into the `PATH`.
    let initdb = folders.find_map(|folder| folder.join("initdb").canonicalize().ok());
    initdb.unwrap_or_default().with_file_name(program)
}

/// Runs `command` to its end, and returns what it has printed.
fn output(command: &mut Command) -> io::Result<String> {
    let output = command.output()?;
    if !output.status.success() {
        let cause = String::from_utf8_lossy(&output.stderr);
        return Err(io::Error::other(format!("PostgreSQL: {cause}")));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
