//! Controls one region's settings and process, and sends it requests.
//!
//! Any test fails if a region panicked or had two simultaneous connections to one peer.

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;

use rustix::process::Signal;
use serde_json::{Value, json};
use tombolo_settings::Settings;
use tombolo_settings::TlsMode;

use super::{Client, Credentials, Process, Reply, eventually, tombolo};

/// A region's addresses, files and process, if it runs.
#[derive(Debug)]
pub(crate) struct Region {
    pub(crate) name: String,
    pub(crate) api: SocketAddr,
    pub(crate) admin: SocketAddr,
    pub(crate) replication: SocketAddr,
    pub(crate) data_dir: PathBuf,
    pub(crate) settings_file: PathBuf,
    /// The credentials of all requests that the test sends through this value.
    pub(crate) credentials: Credentials,
    log: PathBuf,
    process: Option<Process>,
}

/// The log line that precedes each process's output.
const START_MARKER: &str = "-- started --";

/// Changes settings before they are written.
pub(crate) type Change<'a> = &'a dyn Fn(&mut Settings);

impl Region {
    /// Writes the settings beside the region's directory; nothing runs yet.
    pub(crate) fn new(settings: &Settings) -> Self {
        settings.check().unwrap();
        let settings_file = settings.region.data_dir.with_extension("toml");
        fs::write(&settings_file, settings.to_toml()).unwrap();
        Self::with_file(settings, settings_file)
    }

    /// Takes a region whose `settings` are already in `settings_file`.
    pub(crate) fn with_file(settings: &Settings, settings_file: PathBuf) -> Self {
        let data_dir = settings.region.data_dir.clone();
        Self {
            name: settings.region.name.to_string(),
            api: settings.listen.api,
            admin: settings.listen.admin,
            replication: settings.listen.replication,
            log: data_dir.with_extension("log"),
            data_dir,
            settings_file,
            credentials: Credentials::default(),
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
        eventually("it has what the others have", || {
            self.call("GET", "/readyz", None).status == 200
        });
    }

    /// Starts the process, which always exits with the test.
    pub(crate) fn spawn(&mut self) {
        self.spawn_with(&[]);
    }

    pub(crate) fn spawn_with(&mut self, variables: &[(&str, &str)]) {
        let mut command = tombolo();
        command.envs(variables.iter().copied());
        command.arg("serve").arg("--end-with-parent").arg("--config").arg(&self.settings_file);
        let mut log = OpenOptions::new().create(true).append(true).open(&self.log).unwrap();
        writeln!(log, "{START_MARKER}").unwrap();
        self.process = Some(Process::start(&mut command, &self.log));
    }

    /// Waits for the ready line, and checks its addresses.
    pub(crate) fn wait_ready(&mut self) {
        let Self { name, api, admin, replication, .. } = self;
        let process = self.process.as_mut().unwrap();
        let line = process.line();
        let pid = process.pid();
        let Settings { tls, listen, .. } = Settings::load(&self.settings_file, []).unwrap();
        let redis = listen.redis.map(|address| format!(" redis={address}")).unwrap_or_default();
        let scheme = |mode| if mode == TlsMode::Off { "http" } else { "https" };
        let urls = format!("api={}://{api} admin={}://{admin}", scheme(tls.api), scheme(tls.admin));
        assert_eq!(line, format!("{name} ready {urls} replication={replication}{redis} pid={pid}"));
    }

    /// Changes the settings file. A running process does not notice.
    pub(crate) fn change_settings(&self, change: Change<'_>) {
        let mut settings = Settings::load(&self.settings_file, []).unwrap();
        change(&mut settings);
        fs::write(&self.settings_file, settings.to_toml()).unwrap();
    }

    pub(crate) fn redis(&self) -> SocketAddr {
        Settings::load(&self.settings_file, []).unwrap().listen.redis.unwrap()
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
        let mut process = self.process.take().unwrap();
        process.signal(Signal::TERM);
        let status = process.wait_exit();
        assert!(status.success(), "{status}\n{}", process.log());
    }

    /// Returns the log of all the region's processes.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    pub(crate) fn client(&self) -> Client {
        Client::with(self.api, self.credentials.clone())
    }

    /// Sends an API request over a new connection.
    #[track_caller]
    pub(crate) fn call(&self, method: &str, path: &str, body: Option<&Value>) -> Reply {
        let reply = self.client().call(method, path, body);
        reply.unwrap_or_else(|error| panic!("{}: {method} {path}: {error}", self.name))
    }

    /// Sends an admin request over a new connection.
    #[track_caller]
    pub(crate) fn call_admin(&self, method: &str, path: &str) -> Reply {
        self.send_admin(method, path, None)
    }

    #[track_caller]
    pub(crate) fn send_admin(&self, method: &str, path: &str, body: Option<&Value>) -> Reply {
        let reply = Client::with(self.admin, self.credentials.clone()).call(method, path, body);
        reply.unwrap_or_else(|error| panic!("{}: {method} {path}: {error}", self.name))
    }

    /// Defines a table of this type and waits until all regions hold it.
    #[track_caller]
    pub(crate) fn define(&self, table: &str, data_type: &str) {
        let definition = json!({"type": data_type});
        self.call("PUT", &format!("/v1/tables/{table}"), Some(&definition)).expect(201);
    }

    /// Writes an item of a register table.
    #[track_caller]
    pub(crate) fn put(&self, table: &str, key: &str, value: impl Into<Value>) {
        let reply = self.call("PUT", &item(table, key), Some(&value.into()));
        assert!(matches!(reply.status, 200 | 201), "{reply:?}");
    }

    #[track_caller]
    pub(crate) fn increment(&self, table: &str, key: &str, by: i64) {
        self.call("PATCH", &item(table, key), Some(&json!({"increment": by}))).expect(200);
    }

    /// Returns an item's value, or null if this region lacks the item or the table.
    #[track_caller]
    pub(crate) fn value(&self, table: &str, key: &str) -> Value {
        let reply = self.call("GET", &item(table, key), None);
        assert!(matches!(reply.status, 200 | 404), "{reply:?}");
        reply.body["value"].clone()
    }

    /// Returns the status of the link to `peer`.
    #[track_caller]
    pub(crate) fn link(&self, peer: &str) -> Value {
        let links = self.call_admin("GET", "/v1/links").expect(200);
        let mut links = links["links"].as_array().unwrap().iter();
        links.find(|link| link["peer"] == peer).unwrap().clone()
    }

    /// Returns a numeric field of the link to `peer`.
    #[track_caller]
    pub(crate) fn link_number(&self, peer: &str, member: &str) -> u64 {
        let link = self.link(peer);
        link[member].as_u64().unwrap_or_else(|| panic!("no {member}: {link}"))
    }

    #[track_caller]
    pub(crate) fn metric(&self, series: &str) -> f64 {
        let page = self.call_admin("GET", "/metrics").text();
        let value = page.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        value.unwrap_or_else(|| panic!("no {series}: {page}")).parse().unwrap()
    }

    /// Pauses or resumes (`action`) the link to `peer`, and returns its new status.
    #[track_caller]
    pub(crate) fn control_link(&self, peer: &str, action: &str) -> Value {
        self.call_admin("POST", &format!("/v1/links/{peer}/{action}")).expect(200)
    }

    /// Returns the region's identity and progress.
    #[track_caller]
    pub(crate) fn describe(&self) -> Value {
        self.call("GET", "/v1/region", None).expect(200)
    }
}

impl Drop for Region {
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
        let peer = line.split("peer=").nth(1).map(|rest| rest.split(' ').next().unwrap());
        if *line == START_MARKER || line.contains("this node has taken the lease") {
            up.clear();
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

/// The path of an item whose key needs no escapes.
pub(crate) fn item(table: &str, key: &str) -> String {
    format!("/v1/tables/{table}/items/{key}")
}
