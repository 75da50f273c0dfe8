//! One running region, asked over REST to prepare a test and to check its effect.

use std::io::{BufWriter, Write as _};
use std::process::Stdio;

use serde_json::{Value, json};
use tombolo_harness::{RegionClient, escaped, until};

use crate::PATIENCE;
use crate::cluster::binary;

/// A region of a [`ConsoleCluster`](crate::ConsoleCluster).
pub struct ConsoleRegion {
    /// Its name, such as `us-east`.
    pub name: String,
    /// Its client, which repeats no request.
    pub client: RegionClient,
}

impl ConsoleRegion {
    /// Sends an admin request that must succeed. It is repeated while the region answers 503 or 504.
    pub fn call(&self, method: &str, target: &str, body: Option<&Value>) -> Value {
        until(PATIENCE, target, || {
            let reply = self.client.send_admin(method, target, body);
            match reply.status {
                200..300 => Ok(reply.body),
                503 | 504 => Err(reply.text()),
                status => panic!("{method} {target}: {status} {}", reply.text()),
            }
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
        let mut command = self.client.command(binary());
        command.args(["put", table, "--from", "-"]);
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
        let reply = self.client.call_admin("GET", &item(table, key));
        assert!(matches!(reply.status, 200 | 404), "{reply:?}");
        reply.body["value"].clone()
    }
}

fn item(table: &str, key: &str) -> String {
    format!("/v1/tables/{table}/item?key={}", escaped(key))
}
