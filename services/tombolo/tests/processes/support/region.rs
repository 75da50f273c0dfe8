//! Controls one region's settings and process.
//!
//! Any test fails if a region panicked or had two simultaneous connections to one peer.

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::net::SocketAddr;
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;

use tombolo_settings::Settings;
use tombolo_settings::TlsMode;

use super::{Process, RegionClient, serve_command, tombolo};

/// A region's files and its process, if it runs. It dereferences to its client.
#[derive(Debug)]
pub(crate) struct LocalRegion {
    client: RegionClient,
    pub(crate) replication: SocketAddr,
    pub(crate) data_dir: PathBuf,
    pub(crate) settings_file: PathBuf,
    log: PathBuf,
    process: Option<Process>,
}

/// The log line that precedes each process's output.
const START_MARKER: &str = "-- started --";

/// Changes settings before they are written.
pub(crate) type SettingsChange<'a> = &'a dyn Fn(&mut Settings);

impl LocalRegion {
    /// Writes the settings beside the region's directory; nothing runs yet.
    pub(crate) fn new(settings: &Settings) -> Self {
        settings.check().unwrap();
        let settings_file = settings.region.data_dir.with_extension("toml");
        fs::write(&settings_file, settings.to_toml()).unwrap();
        Self::with_file(settings, settings_file)
    }

    /// Takes a region whose `settings` are already in `settings_file`.
    pub(crate) fn with_file(settings: &Settings, settings_file: PathBuf) -> Self {
        let name = settings.region.name;
        let data_dir = settings.region.data_dir.clone();
        Self {
            client: RegionClient::new(name.as_str(), settings.listen.api, settings.listen.admin),
            replication: settings.listen.replication,
            log: data_dir.with_extension("log"),
            data_dir,
            settings_file,
            process: None,
        }
    }

    /// Starts the region and waits until it accepts requests.
    pub(crate) fn start(&mut self) {
        self.spawn();
        self.wait_ready();
    }

    /// Starts the region on a new or restored directory, and waits until it has caught up.
    pub(crate) fn start_and_catch_up(&mut self) {
        self.start();
        self.wait_caught_up();
    }

    /// Starts the process, which always exits with the test.
    pub(crate) fn spawn(&mut self) {
        self.spawn_with(&[]);
    }

    pub(crate) fn spawn_with(&mut self, variables: &[(&str, &str)]) {
        let mut command = serve_command(tombolo(), &self.settings_file);
        command.envs(variables.iter().copied());
        let mut log = OpenOptions::new().create(true).append(true).open(&self.log).unwrap();
        writeln!(log, "{START_MARKER}").unwrap();
        self.process = Some(Process::start(&mut command, &self.log));
    }

    /// Waits for the ready line, and checks its addresses.
    pub(crate) fn wait_ready(&mut self) {
        let RegionClient { name, api, admin, .. } = &self.client;
        let replication = self.replication;
        let process = self.process.as_mut().unwrap();
        let line = process.line();
        let pid = process.pid();
        let Settings { tls, listen, .. } = Settings::load(&self.settings_file, []).unwrap();
        let redis = listen.redis.map(|address| format!(" redis={address}")).unwrap_or_default();
        let sentinel =
            listen.sentinel.map(|address| format!(" sentinel={address}")).unwrap_or_default();
        let scheme = |mode| if mode == TlsMode::Off { "http" } else { "https" };
        let urls = format!("api={}://{api} admin={}://{admin}", scheme(tls.api), scheme(tls.admin));
        assert_eq!(
            line,
            format!("{name} ready {urls} replication={replication}{redis}{sentinel} pid={pid}")
        );
    }

    /// Changes the settings file. A running process does not notice.
    pub(crate) fn change_settings(&self, change: SettingsChange<'_>) {
        let mut settings = Settings::load(&self.settings_file, []).unwrap();
        change(&mut settings);
        fs::write(&self.settings_file, settings.to_toml()).unwrap();
    }

    /// Sets the clock offset of the next start.
    pub(crate) fn set_clock(&self, offset_ms: i64) {
        self.change_settings(&|settings| settings.clock.offset_ms = offset_ms);
    }

    pub(crate) fn redis(&self) -> SocketAddr {
        Settings::load(&self.settings_file, []).unwrap().listen.redis.unwrap()
    }

    pub(crate) fn sentinel(&self) -> SocketAddr {
        Settings::load(&self.settings_file, []).unwrap().listen.sentinel.unwrap()
    }

    pub(crate) fn process(&self) -> &Process {
        self.process.as_ref().unwrap()
    }

    /// Kills the process with SIGKILL.
    pub(crate) fn kill(&mut self) {
        self.process.take().unwrap().kill();
    }

    /// Stops the process gracefully.
    pub(crate) fn stop(&mut self) {
        self.process.take().unwrap().stop();
    }

    /// Stops the process gracefully, and starts another.
    pub(crate) fn restart(&mut self) {
        self.stop();
        self.start();
    }

    /// Kills the process, and starts another.
    pub(crate) fn crash_and_start(&mut self) {
        self.kill();
        self.start();
    }

    /// Kills the process and deletes its directory, as the loss of a machine would.
    pub(crate) fn kill_and_wipe(&mut self) {
        self.kill();
        fs::remove_dir_all(&self.data_dir).unwrap();
    }

    pub(crate) fn incarnation(&self) -> String {
        self.describe()["incarnation"].as_str().unwrap().to_owned()
    }

    /// Returns the log of all the region's processes.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }
}

impl Deref for LocalRegion {
    type Target = RegionClient;

    fn deref(&self) -> &RegionClient {
        &self.client
    }
}

impl DerefMut for LocalRegion {
    fn deref_mut(&mut self) -> &mut RegionClient {
        &mut self.client
    }
}

impl Drop for LocalRegion {
    fn drop(&mut self) {
        self.process = None;
        let log = if self.log.exists() { self.log() } else { String::new() };
        if std::thread::panicking() {
            let shown = format!("\n-- {} --\n{log}", self.name);
            // A failed write to standard error cannot be reported.
            std::io::stderr().write_all(shown.as_bytes()).ok();
        } else {
            assert!(!log.contains("panicked"), "{} panicked:\n{log}", self.name);
            if let Some(line) = second_connection(&log) {
                panic!("{} has two connections to one peer: {line}\n{log}", self.name);
            }
        }
    }
}

/// Finds a log line that reports a link up while it is already up. Each lease starts the region anew.
fn second_connection(log: &str) -> Option<&str> {
    let mut up = BTreeSet::new();
    log.lines().find(|line| {
        let field = |name| line.split(name).nth(1).map(|rest| rest.split(' ').next().unwrap());
        let space = field(" space=");
        let peer = (space, field("peer="));
        if *line == START_MARKER {
            up.clear();
        } else if line.contains("this node has taken the lease")
            || line.contains("starting the space")
        {
            up.retain(|(of_link, _)| *of_link != space);
        } else if line.contains("the link is down") {
            up.remove(&peer);
        } else if line.contains("the link is up") {
            return !up.insert(peer);
        }
        false
    })
}

#[test]
fn a_link_that_is_up_twice_at_a_time_is_found() {
    let up = |peer| format!("INFO: the link is up peer={peer}");
    let down = |peer| format!("INFO: the link is down peer={peer} reason=closed");
    let again = [up("b"), down("b"), up("b"), up("c"), START_MARKER.to_owned(), up("c"), up("b")];
    assert_eq!(second_connection(&again.join("\n")), None);
    let twice = [up("b"), up("c"), down("c"), up("b")];
    assert_eq!(second_connection(&twice.join("\n")), Some(&*up("b")));
}
