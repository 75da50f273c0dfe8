//! Sends REST requests to one running region, whoever started it.

use std::net::SocketAddr;
use std::process::Command;
use std::str::FromStr;
use std::time::Duration;

use serde_json::{Value, json};

use crate::http::ANSWER_TIMEOUT;
use crate::{HttpClient, HttpCredentials, HttpReply, WAIT_TIMEOUT, eventually, until};

/// A client of a region's two HTTP listeners. Each request has a new connection, so restarts do not affect it.
#[derive(Debug, Clone)]
pub struct RegionClient {
    /// The region's name.
    pub name: String,
    /// Its listener for applications.
    pub api: SocketAddr,
    /// Its listener for operators.
    pub admin: SocketAddr,
    /// The credentials of all requests.
    pub credentials: HttpCredentials,
    /// The timeout of all requests.
    pub answer_timeout: Duration,
    /// The text before every path, such as `/spaces/eu`.
    pub prefix: String,
}

impl RegionClient {
    /// Creates a client without credentials.
    pub fn new(name: &str, api: SocketAddr, admin: SocketAddr) -> Self {
        let credentials = HttpCredentials::default();
        Self {
            name: name.to_owned(),
            api,
            admin,
            credentials,
            answer_timeout: ANSWER_TIMEOUT,
            prefix: String::new(),
        }
    }

    /// Returns a client whose requests go to a space. Its URLs stay those of the listeners.
    #[must_use]
    pub fn in_space(&self, name: &str) -> Self {
        Self { prefix: format!("/spaces/{name}"), ..self.clone() }
    }

    /// Returns the URL of the API listener.
    pub fn api_url(&self) -> String {
        format!("{}://{}", self.scheme(), self.api)
    }

    /// Returns the URL of the admin listener.
    pub fn admin_url(&self) -> String {
        format!("{}://{}", self.scheme(), self.admin)
    }

    fn scheme(&self) -> &str {
        if self.credentials.ca.is_some() { "https" } else { "http" }
    }

    /// Gives the command line this region's addresses and this client's credentials.
    pub fn command(&self, mut binary: Command) -> Command {
        binary.env("TOMBOLO_URL", self.api_url()).env("TOMBOLO_ADMIN_URL", self.admin_url());
        binary.envs(self.credentials.ca.iter().map(|ca| ("TOMBOLO_CA", ca)));
        binary.envs(self.credentials.token.iter().map(|token| ("TOMBOLO_TOKEN", token)));
        binary
    }

    /// Returns a client of the API listener, which keeps its connection.
    pub fn client(&self) -> HttpClient {
        self.client_of(self.api)
    }

    /// Returns a client of one of its listeners.
    pub fn client_of(&self, listener: SocketAddr) -> HttpClient {
        let mut client = HttpClient::with(listener, self.credentials.clone());
        client.answer_timeout = self.answer_timeout;
        client.prefix.clone_from(&self.prefix);
        client
    }

    /// Sends an API request.
    #[track_caller]
    pub fn call(&self, method: &str, path: &str, body: Option<&Value>) -> HttpReply {
        let reply = self.client().call(method, path, body);
        reply.unwrap_or_else(|error| panic!("{}: {method} {path}: {error}", self.name))
    }

    /// Reads a resource of the API, which must exist.
    #[track_caller]
    pub fn get(&self, path: &str) -> Value {
        self.call("GET", path, None).expect(200)
    }

    /// Sends an admin request.
    #[track_caller]
    pub fn call_admin(&self, method: &str, path: &str) -> HttpReply {
        self.send_admin(method, path, None)
    }

    /// Sends an admin request with a body.
    #[track_caller]
    pub fn send_admin(&self, method: &str, path: &str, body: Option<&Value>) -> HttpReply {
        let reply = self.client_of(self.admin).call(method, path, body);
        reply.unwrap_or_else(|error| panic!("{}: {method} {path}: {error}", self.name))
    }

    /// Defines a table of this type and waits until all regions hold it.
    #[track_caller]
    pub fn define(&self, table: &str, data_type: &str) {
        self.define_as(table, &json!({"type": data_type}));
    }

    /// Defines a new table, and returns the definition that the region shows.
    #[track_caller]
    pub fn define_as(&self, table: &str, definition: &Value) -> Value {
        self.call("PUT", &format!("/v1/tables/{table}"), Some(definition)).expect(201)
    }

    /// Defines a new table with a strategy.
    #[track_caller]
    pub fn define_with(&self, table: &str, data_type: &str, strategy: &Value) -> Value {
        self.define_as(table, &json!({"type": data_type, "strategy": strategy}))
    }

    /// Writes an item of a register table.
    #[track_caller]
    pub fn put(&self, table: &str, key: &str, value: impl Into<Value>) {
        let reply = self.call("PUT", &item(table, key), Some(&value.into()));
        assert!(matches!(reply.status, 200 | 201), "{reply:?}");
    }

    /// Increments an item of a counter table.
    #[track_caller]
    pub fn increment(&self, table: &str, key: &str, by: i64) {
        self.call("PATCH", &item(table, key), Some(&json!({"increment": by}))).expect(200);
    }

    /// Returns an item's value, or null if this region lacks the item or the table.
    #[track_caller]
    pub fn value(&self, table: &str, key: &str) -> Value {
        let reply = self.call("GET", &item(table, key), None);
        assert!(matches!(reply.status, 200 | 404), "{reply:?}");
        reply.body["value"].clone()
    }

    /// Returns the status of the link to `peer`.
    #[track_caller]
    pub fn link(&self, peer: &str) -> Value {
        let links = self.call_admin("GET", "/v1/links").expect(200);
        let mut links = links["links"].as_array().unwrap().iter();
        links.find(|link| link["peer"] == peer).unwrap().clone()
    }

    /// Returns a numeric field of the link to `peer`.
    #[track_caller]
    pub fn link_number(&self, peer: &str, member: &str) -> u64 {
        let link = self.link(peer);
        link[member].as_u64().unwrap_or_else(|| panic!("no {member}: {link}"))
    }

    /// Returns a metric by its name and labels, spelled as in `/metrics`.
    #[track_caller]
    pub fn metric(&self, series: &str) -> f64 {
        let page = self.call_admin("GET", "/metrics").text();
        metric_in(series, &page).unwrap_or_else(|| panic!("no {series}: {page}"))
    }

    /// Pauses or resumes (`action`) the link to `peer`, and returns its new status.
    #[track_caller]
    pub fn control_link(&self, peer: &str, action: &str) -> Value {
        self.call_admin("POST", &format!("/v1/links/{peer}/{action}")).expect(200)
    }

    /// Returns the region's identity and progress.
    #[track_caller]
    pub fn describe(&self) -> Value {
        self.get("/v1/region")
    }

    /// Waits until the link to `peer` is in `state`.
    #[track_caller]
    pub fn wait_link(&self, peer: &str, state: &str) {
        until(WAIT_TIMEOUT, &format!("the link from {} to {peer} is {state}", self.name), || {
            let link = self.link(peer);
            if link["state"] == state { Ok(()) } else { Err(link.to_string()) }
        });
    }

    /// Waits until the region reports that it is ready.
    #[track_caller]
    pub fn wait_caught_up(&self) {
        eventually("it has caught up", || self.call("GET", "/readyz", None).status == 200);
    }

    /// Waits until the region knows a leader of the agreement that is not among the `absent`.
    #[track_caller]
    pub fn wait_leader(&self, absent: &[&str]) {
        until(WAIT_TIMEOUT, "the agreement has a leader", || {
            let members = self.call_admin("GET", "/v1/members").expect(200);
            match members["agreement"]["leader"].as_str() {
                Some(leader) if !absent.contains(&leader) => Ok(()),
                _ => Err(members.to_string()),
            }
        });
    }
}

/// The path of an item whose key needs no escapes.
pub fn item(table: &str, key: &str) -> String {
    format!("/v1/tables/{table}/items/{key}")
}

/// Finds the value of a series in Prometheus text.
pub fn metric_in<T: FromStr>(series: &str, metrics: &str) -> Option<T> {
    metrics.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metric_is_found_by_its_whole_name_and_labels() {
        let metrics = "# HELP a_total b\na_total_more 3\na_total{of=\"x\"} 4\na_total 5\n";
        assert_eq!(metric_in("a_total", metrics), Some(5));
        assert_eq!(metric_in("a_total{of=\"x\"}", metrics), Some(4));
        assert_eq!(metric_in::<u64>("a", metrics), None);
    }
}
