//! `SENTINEL` tells a client where the master is, and `ROLE` confirms it. [`crate::sentinel`] has the rules.

use tombolo_resp::{Bytes, Reply};
use tombolo_settings::PeerAddress;

use super::RedisConnection;
use super::commands::{CommandResult, subcommand, unknown_subcommand};

impl RedisConnection<'_> {
    pub(super) fn sentinel(&self, arguments: &[Bytes]) -> CommandResult {
        let (question, arguments) = subcommand(arguments);
        let server = &self.server;
        let master = |name: Option<&[u8]>| {
            server.sentinel.record_question(name);
            server.master_address(&self.entry.socket)
        };
        match (question.as_str(), arguments) {
            ("get-master-addr-by-name", [name]) => {
                let Some(address) = master(Some(name)) else { return Ok(Reply::NullArray) };
                let port = address.port().to_string();
                Ok(Reply::Array(vec![Reply::bulk(address.host()), Reply::bulk(port)]))
            }
            ("master", [name]) => {
                // node-redis asks its next sentinel after an error, but not if the master is flagged as down.
                let address = master(Some(name)).ok_or_else(|| self.no_master("ERR"))?;
                Ok(describe_master(name, &address, server.peers.known().len()))
            }
            ("masters", []) => {
                // Some versions of redis-py give up after an error.
                let Some(address) = master(None) else { return Ok(Reply::Array(Vec::new())) };
                let others = server.peers.known().len();
                let describe = |name: &String| describe_master(name.as_bytes(), &address, others);
                Ok(Reply::Array(server.master_names().iter().map(describe).collect()))
            }
            // The other regions are masters too, and far away.
            ("replicas" | "slaves", [_]) => Ok(Reply::Array(Vec::new())),
            ("sentinels", [_]) => Ok(Reply::Array(self.other_sentinels())),
            ("myid", []) => Ok(Reply::bulk(server.region.name().as_str())),
            ("ckquorum", [_]) if server.region.is_serving() => {
                Ok(Reply::Status("OK This region is ready, and needs no quorum".into()))
            }
            ("ckquorum", [_]) => Err(self.no_master("NOQUORUM")),
            ("failover" | "monitor" | "remove" | "set" | "reset", _) => Err(Reply::error(
                "ERR every ready region is a master, so Sentinel has nothing to change",
            )),
            _ => unknown_subcommand("sentinel", &question),
        }
    }

    /// A region that is not ready is like a replica without a master.
    pub(super) fn role(&self) -> CommandResult {
        Ok(Reply::Array(if self.server.region.is_serving() {
            vec![Reply::bulk("master"), Reply::Integer(0), Reply::Array(Vec::new())]
        } else {
            vec![
                Reply::bulk("slave"),
                Reply::bulk("?"),
                Reply::Integer(0),
                Reply::bulk("connect"),
                Reply::Integer(-1),
            ]
        }))
    }

    fn no_master(&self, code: &str) -> Reply {
        let region = self.server.region.name();
        Reply::error(format!("{code} region {region} is not ready; ask another sentinel"))
    }

    fn other_sentinels(&self) -> Vec<Reply> {
        let ready = self.server.peers.ready();
        let mut known = self.server.peers.known();
        known.retain(|region, _| ready.iter().all(|(other, _)| other != region));
        let up = ready.into_iter().map(|listener| (listener, "sentinel"));
        let down = known.into_iter().map(|listener| (listener, "s_down,sentinel"));
        let mut sentinels = Vec::new();
        for ((region, status), flags) in up.chain(down) {
            if let Ok(address) = status.address.parse() {
                let name = region.as_str();
                let fields = [["runid", name], ["flags", flags]];
                sentinels.push(describe(name.as_bytes(), &address, &fields));
            }
        }
        sentinels
    }
}

fn describe_master(name: &[u8], address: &PeerAddress, other_sentinels: usize) -> Reply {
    let other_sentinels = other_sentinels.to_string();
    let fields = [
        ["flags", "master"],
        ["role-reported", "master"],
        ["num-slaves", "0"],
        ["num-other-sentinels", &other_sentinels],
        ["quorum", "1"],
    ];
    describe(name, address, &fields)
}

fn describe(name: &[u8], address: &PeerAddress, fields: &[[&str; 2]]) -> Reply {
    let mut parts = vec![Reply::bulk("name"), Reply::bulk(name)];
    parts.extend(["ip", address.host(), "port", &address.port().to_string()].map(Reply::bulk));
    parts.extend(fields.iter().flatten().map(Reply::bulk));
    Reply::Map(parts)
}
