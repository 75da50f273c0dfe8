//! One running region, asked over REST to prepare a test and to check its effect.

use std::io::{BufWriter, Write as _};
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use ureq::http::Request;

use crate::cluster::binary;
use crate::http::{Client, encode};
use crate::wait::until;

/// A region of a [`Cluster`](crate::Cluster).
pub struct Region {
    /// Its name, such as `us-east`.
    pub name: String,
    api: String,
    /// The URL of its admin listener.
    pub admin: String,
    /// The token that its requests carry.
    pub(crate) token: Option<String>,
    pid: Pid,
    client: Client,
}

impl Region {
    /// Reads the line with which `tombolo demo` announces a region.
    pub(crate) fn parse(line: &str) -> Option<Self> {
        let field = |name| line.split(' ').find_map(|word| word.strip_prefix(name));
        Some(Self {
            name: line.split(' ').next()?.to_owned(),
            api: field("api=")?.to_owned(),
            admin: field("admin=")?.to_owned(),
            token: None,
            pid: Pid::from_raw(field("pid=")?.parse().ok()?)?,
            client: Client::default(),
        })
    }

    /// Sends its process a signal.
    pub fn signal(&self, signal: Signal) {
        kill_process(self.pid, signal).unwrap();
    }

    pub(crate) fn is_running(&self) -> bool {
        std::fs::read_link(format!("/proc/{}/exe", self.pid.as_raw_nonzero())).is_ok()
    }

    /// Sends one request to the admin listener. Returns status and body.
    pub fn request(&self, method: &str, target: &str, body: Option<&Value>) -> (u16, String) {
        let mut request = Request::builder().method(method).uri(format!("{}{target}", self.admin));
        if let Some(token) = &self.token {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        let request = request.header("content-type", "application/json").body(body.into());
        let response = self.client.run(request.unwrap()).unwrap();
        (response.status().as_u16(), String::from_utf8(response.body().to_vec()).unwrap())
    }

    /// Sends a request that must succeed. It is repeated while the region answers 503 or 504.
    pub fn call(&self, method: &str, target: &str, body: Option<&Value>) -> Value {
        until(target, || match self.request(method, target, body) {
            (200..300, body) => Ok(serde_json::from_str(&body).unwrap()),
            (503 | 504, body) => Err(body),
            (status, body) => panic!("{method} {target}: {status} {body}"),
        })
    }

    /// Reads a resource that must exist.
    pub fn get(&self, target: &str) -> Value {
        self.call("GET", target, None)
    }

    /// Defines a table, and waits until every region has it.
    pub fn define(&self, table: &str, definition: &Value) {
        self.call("PUT", &format!("/v1/tables/{table}"), Some(definition));
    }

    /// Defines a multi-leader table of registers.
    pub fn define_registers(&self, table: &str) {
        self.define(table, &json!({"type": "register"}));
    }

    /// Defines a table with asynchronous followers. Its home never moves by itself.
    pub fn define_with_home(&self, table: &str, home: &str) {
        let strategy = json!({"mode": "leader_follower", "home": home, "acks": "async"});
        self.define(table, &json!({"type": "register", "strategy": strategy}));
    }

    /// Writes a register.
    pub fn put(&self, table: &str, key: &str, value: &Value) {
        self.call("PUT", &item(table, key), Some(value));
    }

    /// Writes many registers with `tombolo put --from`.
    pub fn load(&self, table: &str, items: impl Iterator<Item = (String, Value)>) {
        let mut command = Command::new(binary());
        command.args(["put", table, "--from", "-", "--url", &self.api]);
        command.envs(self.token.iter().map(|token| ("TOMBOLO_TOKEN", token)));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
        let mut input = BufWriter::new(child.stdin.take().unwrap());
        for (key, value) in items {
            writeln!(input, "{}", json!({"key": key, "value": value})).unwrap();
        }
        drop(input.into_inner().unwrap());
        assert!(child.wait().unwrap().success());
    }

    /// The item's value in this region, or null.
    pub fn value(&self, table: &str, key: &str) -> Value {
        let (status, body) = self.request("GET", &item(table, key), None);
        assert!(matches!(status, 200 | 404), "{status} {body}");
        serde_json::from_str::<Value>(&body).unwrap()["value"].take()
    }

    /// Its link to `peer`, as `/v1/links` shows it.
    pub fn link(&self, peer: &str) -> Value {
        let links = self.get("/v1/links");
        links["links"].as_array().unwrap().iter().find(|link| link["peer"] == peer).unwrap().clone()
    }
}

fn item(table: &str, key: &str) -> String {
    format!("/v1/tables/{table}/item?key={}", encode(key))
}
