//! `SENTINEL` tells a client where the master is, and `ROLE` confirms it. [`crate::sentinel`] has the rules.

use tombolo_resp::{Bytes, Reply};
use tombolo_settings::PeerAddress;

use super::RedisConnection;
use super::commands::{CommandResult, subcommand, unknown_subcommand};
use super::info::InfoFields;
use crate::sentinel::{NoMaster, OtherSentinel};

/// The commands of the Sentinel listener.
pub(super) const SENTINEL_COMMANDS: [&str; 14] = [
    "auth",
    "client",
    "command",
    "hello",
    "info",
    "ping",
    "psubscribe",
    "punsubscribe",
    "quit",
    "reset",
    "role",
    "sentinel",
    "subscribe",
    "unsubscribe",
];

impl RedisConnection<'_> {
    pub(super) fn sentinel(&self, arguments: &[Bytes]) -> CommandResult {
        let (question, arguments) = subcommand(arguments);
        let server = &self.server;
        let socket = &self.entry.socket;
        match (question.as_str(), arguments) {
            ("get-master-addr-by-name", [name]) => {
                server.record_question(Some(name));
                match server.master_address(name, socket) {
                    Ok(address) => {
                        let port = address.port().to_string();
                        Ok(Reply::Array(vec![Reply::bulk(address.host()), Reply::bulk(port)]))
                    }
                    Err(NoMaster::NotReady) => Ok(Reply::NullArray),
                    // Redisson asks its next sentinel after an error, but gives up after nil.
                    Err(cause) => Err(self.no_master("ERR", cause)),
                }
            }
            ("master", [name]) => {
                server.record_question(Some(name));
                // node-redis asks its next sentinel after an error, but not if the master is flagged as down.
                let address = server.master_address(name, socket);
                let address = address.map_err(|cause| self.no_master("ERR", cause))?;
                Ok(self.describe_master(name, &address))
            }
            ("masters", []) => {
                server.record_question(None);
                // Some versions of redis-py give up after an error.
                let masters = self.masters().into_iter();
                let masters = masters.map(|(name, at)| self.describe_master(name.as_bytes(), &at));
                Ok(Reply::Array(masters.collect()))
            }
            // The other regions are masters too, and far away. A client that read there would miss its own writes.
            ("replicas" | "slaves", [_]) => Ok(Reply::Array(Vec::new())),
            ("sentinels", [name]) => {
                let others = server.other_sentinels(name, socket);
                Ok(Reply::Array(others.iter().map(describe_sentinel).collect()))
            }
            ("myid", []) => Ok(Reply::bulk(server.region.name().as_str())),
            ("ckquorum", [_]) if server.region.is_serving() => {
                Ok(Reply::Status("OK This region is ready, and needs no quorum".into()))
            }
            ("ckquorum", [_]) => Err(self.no_master("NOQUORUM", NoMaster::NotReady)),
            ("failover" | "monitor" | "remove" | "set" | "reset", _) => Err(Reply::error(
                "ERR every ready region is a master, so Sentinel has nothing to change",
            )),
            _ => unknown_subcommand("sentinel", &question),
        }
    }

    /// A region that is not ready is like a replica without a master.
    pub(super) fn role(&self) -> CommandResult {
        if self.entry.socket.is_to_sentinel() {
            let names = self.masters().into_iter().map(|(name, _)| Reply::bulk(name));
            return Ok(Reply::Array(vec![Reply::bulk("sentinel"), Reply::Array(names.collect())]));
        }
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

    /// Returns the kind of server that `INFO` and `HELLO` name.
    pub(super) fn mode(&self) -> &'static str {
        if self.entry.socket.is_to_sentinel() { "sentinel" } else { "standalone" }
    }

    /// Returns the listed names that have a master, each with its address.
    fn masters(&self) -> Vec<(String, PeerAddress)> {
        let with_address = |name: String| {
            let address = self.server.master_address(name.as_bytes(), &self.entry.socket).ok()?;
            Some((name, address))
        };
        self.server.master_names().into_iter().filter_map(with_address).collect()
    }

    fn describe_master(&self, name: &[u8], address: &PeerAddress) -> Reply {
        let others = self.server.other_sentinels(name, &self.entry.socket).len().to_string();
        let fields = [
            ["flags", "master"],
            ["role-reported", "master"],
            ["num-slaves", "0"],
            ["num-other-sentinels", &others],
            ["quorum", "1"],
        ];
        describe(name, address, &fields)
    }

    fn no_master(&self, code: &str, cause: NoMaster) -> Reply {
        let own = self.server.region.name();
        Reply::error(match cause {
            NoMaster::NotReady => format!("{code} region {own} is not ready; ask another sentinel"),
            NoMaster::Unknown => {
                format!(
                    "{code} region {own} knows no master of this name now; ask another sentinel"
                )
            }
            NoMaster::NoAddress(region) => {
                format!("{code} region {region} announces no address; set redis.advertise there")
            }
        })
    }
}

/// Fills the section `Sentinel` of `INFO`.
pub(super) fn info(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    let masters = connection.masters();
    fields.add("sentinel_masters", masters.len());
    for (index, (name, address)) in masters.iter().enumerate() {
        let others = connection.server.other_sentinels(name.as_bytes(), &connection.entry.socket);
        let sentinels = others.len() + 1;
        let value =
            format!("name={name},status=ok,address={address},slaves=0,sentinels={sentinels}");
        fields.add(&format!("master{index}"), value);
    }
}

fn describe_sentinel(other: &OtherSentinel) -> Reply {
    let name = other.region.as_str();
    let flags = if other.is_ready { "sentinel" } else { "s_down,sentinel" };
    describe(name.as_bytes(), &other.address, &[["runid", name], ["flags", flags]])
}

fn describe(name: &[u8], address: &PeerAddress, fields: &[[&str; 2]]) -> Reply {
    let mut parts = vec![Reply::bulk("name"), Reply::bulk(name)];
    parts.extend(["ip", address.host(), "port", &address.port().to_string()].map(Reply::bulk));
    parts.extend(fields.iter().flatten().map(Reply::bulk));
    Reply::Map(parts)
}
