//! A temporary `pgbouncer` in front of a server.

use std::fs;
use std::io::{self, BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Stdio};

use super::Server;
use crate::{ProcessSession, Tether, free_address};

const READY_MESSAGE: &str = "process up";
/// Debian's folder is not on every user's `PATH`.
const DEBIAN_PROGRAM: &str = "/usr/sbin/pgbouncer";

/// A pooler that trusts the user `postgres`. Dropping it stops it.
#[derive(Debug)]
pub struct Pooler {
    port: u16,
    process: Child,
}

impl Pooler {
    /// Starts a pooler with further lines for the section `[pgbouncer]`, and waits until it listens.
    pub fn new(server: &Server, settings: &str) -> io::Result<Self> {
        let port = free_address().port();
        let folder = server.folder.path();
        let file = format!(
            "[databases]\npostgres = host=127.0.0.1 port={} user=postgres\n[pgbouncer]\n\
             listen_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\nauth_type = any\n{settings}\n",
            server.port
        );
        fs::write(folder.join("pooler.ini"), file)?;
        let program = if Path::new(DEBIAN_PROGRAM).exists() { DEBIAN_PROGRAM } else { "pgbouncer" };
        let (log, writer) = io::pipe()?;
        let process = Tether::postgres(ProcessSession::Shared)
            .command(program)
            .arg("pooler.ini")
            .current_dir(folder)
            .stdout(Stdio::null())
            .stderr(writer)
            .spawn()?;
        let pooler = Self { port, process };
        let mut log = BufReader::new(log);
        let mut text = String::new();
        while !text.contains(READY_MESSAGE) {
            if log.read_line(&mut text)? == 0 {
                return Err(io::Error::other(text));
            }
        }
        // A full pipe would block the pooler.
        std::thread::spawn(move || io::copy(&mut log, &mut io::sink()));
        Ok(pooler)
    }

    /// Returns the value for `storage.url`.
    pub fn url(&self) -> String {
        format!("postgres://postgres@127.0.0.1:{}/postgres", self.port)
    }
}

impl Drop for Pooler {
    fn drop(&mut self) {
        // If this fails, the pooler still ends with its thread.
        self.process.kill().and_then(|()| self.process.wait()).ok();
    }
}
