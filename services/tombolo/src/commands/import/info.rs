//! `INFO` tells which server answers, and which of its databases have keys.

use std::collections::BTreeMap;

use tombolo_resp::Reply;

use super::DATABASES;
use super::connection::{RespConnection, reason};
use super::stream_reads::field;
use crate::failure::CliError;

/// The fields of `INFO`.
#[derive(Default)]
pub(super) struct ServerInfo(BTreeMap<String, String>);

impl ServerInfo {
    /// If the user may not ask for `INFO`, there are at most the fields `role` and `cluster_enabled`.
    pub(super) fn read(server: &mut RespConnection) -> Result<Self, CliError> {
        server.queue(&[b"INFO"]);
        let info = Self::receive(server, 1)?;
        if !info.0.is_empty() {
            return Ok(info);
        }
        // Every user may call `HELLO`.
        let greeting = server.call(&[b"HELLO", b"2"])?;
        let has =
            |name, value: &str| field(&greeting, name).is_ok_and(|it| *it == *value.as_bytes());
        let role = if has("role", "replica") { "slave" } else { "master" };
        let is_node = u8::from(has("mode", "cluster"));
        Ok(Self::parse(&format!("role:{role}\ncluster_enabled:{is_node}")))
    }

    /// Asks for each section by itself, as Redis demands before 7.0. A refused one has no fields.
    pub(super) fn read_sections(
        server: &mut RespConnection,
        sections: &[&str],
    ) -> Result<Self, CliError> {
        for section in sections {
            server.queue(&[b"INFO", section.as_bytes()]);
        }
        Self::receive(server, sections.len())
    }

    fn receive(server: &mut RespConnection, replies: usize) -> Result<Self, CliError> {
        let mut text = String::new();
        for _ in 0..replies {
            match server.reply()? {
                Reply::Bulk(section) => text += &String::from_utf8_lossy(&section),
                Reply::Error(error) if error.starts_with("NOPERM") || error.starts_with("ERR") => {}
                other => return Err(server.refused("the connection", &reason(&other))),
            }
        }
        Ok(Self::parse(&text))
    }

    pub(super) fn parse(text: &str) -> Self {
        let fields = text.lines().filter_map(|line| line.split_once(':'));
        Self(fields.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    pub(super) fn field(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(super) fn number(&self, name: &str) -> Option<u64> {
        self.field(name)?.parse().ok()
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Returns the values of the fields that have this name and a number, such as `peer0`.
    pub(super) fn numbered(&self, name: &str) -> impl Iterator<Item = &str> {
        (0_usize..).map_while(move |nth| self.field(&format!("{name}{nth}")))
    }

    /// Returns a text that changes when the server restarts or is replaced.
    ///
    /// A region keeps its `run_id` in a restart. A replica keeps it when it loads the data of another master.
    pub(super) fn identity(&self) -> Option<String> {
        let run = self.field("run_id")?;
        let start = self.field("tombolo_started_at_ms").unwrap_or_default();
        let master = self.field("master_replid").filter(|_| self.field("role") == Some("slave"));
        Some(format!("{run} {start} {}", master.unwrap_or_default()))
    }

    /// Returns the databases that have keys, in their order.
    pub(super) fn listed_databases(&self) -> Vec<u32> {
        let number = |name: &str| name.strip_prefix("db")?.parse().ok();
        let mut listed: Vec<u32> = self.names().filter_map(number).collect();
        listed.sort_unstable();
        listed
    }

    /// Returns the databases that may have keys: the listed ones, if the list is complete.
    pub(super) fn used_databases(&self, server: &mut RespConnection) -> Result<Vec<u32>, CliError> {
        if self.field("redis_version").is_none()
            || self.field("tombolo_all_keys_counted") == Some("0")
        {
            selectable_databases(server)
        } else {
            Ok(self.listed_databases())
        }
    }

    /// Returns one of the counts of a database, such as `keys`.
    pub(super) fn count(&self, database: u32, name: &str) -> u64 {
        let counts = self.field(&format!("db{database}")).unwrap_or_default();
        part(counts, name).and_then(|count| count.parse().ok()).unwrap_or(0)
    }

    /// Returns the number of hashes in `database` whose fields have TTLs of their own.
    pub(super) fn hashes_with_expiring_fields(&self, database: u32) -> u64 {
        // Redis and Valkey name this count differently.
        self.count(database, "subexpiry").max(self.count(database, "keys_with_volatile_items"))
    }
}

/// Returns one part of a value such as `keys=2,expires=1`.
pub(super) fn part<'a>(value: &'a str, name: &str) -> Option<&'a str> {
    value.split(',').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
}

pub(super) fn selectable_databases(server: &mut RespConnection) -> Result<Vec<u32>, CliError> {
    for database in 1..DATABASES {
        if matches!(server.select(database)?, Reply::Error(error) if error.starts_with("ERR")) {
            return Ok((0..database).collect());
        }
    }
    Ok((0..DATABASES).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ttls_of_hash_fields_are_noticed_in_each_database() {
        let info = "db0:keys=2,subexpiry=0\r\ndb1:keys=9,subexpiry=3\r\ndb2:keys=1,expires=1\r\n";
        let info = ServerInfo::parse(info);
        let found = [0, 1, 2, 3].map(|database| info.hashes_with_expiring_fields(database));
        assert_eq!(found, [0, 3, 0, 0]);
    }

    #[test]
    fn only_a_replica_changes_its_identity_with_its_replication_id() {
        let identity = |role: &str, id: &str| {
            ServerInfo::parse(&format!("run_id:r\nrole:{role}\nmaster_replid:{id}")).identity()
        };
        assert_eq!(identity("master", "1"), identity("master", "2"));
        assert_ne!(identity("slave", "1"), identity("slave", "2"));
        assert_ne!(identity("master", "1"), identity("slave", "1"));
    }
}
