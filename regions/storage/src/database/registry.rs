//! The nodes of a region find each other through entries in their database.
//!
//! Each node rewrites its entry twice per lease duration. A reader removes an entry that it has seen unchanged for
//! two durations, so no clocks are compared. The registry decides nothing about the lease.

mod spaces;

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use serde::{Deserialize, Serialize};

pub use self::spaces::{NodeSpaces, SpaceLease, SpaceReport};
use crate::database::{Area, Database, DatabaseError, KeyValue, Selection};

/// The first byte of an entry's key. It is the number of the format.
const FORMAT: u8 = 1;
/// The most nodes of one region that are read.
const NODES_MAX: usize = 64;
/// A generous size of one entry.
const ENTRY_BYTES: usize = 32 << 10;

/// The facts that a node announces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeEntry {
    /// Its name in reports.
    pub name: String,
    /// The id under which it holds the lease, or asks for it.
    pub id: u64,
    /// The random number that a request must carry if another node relays it here.
    pub relay_key: u64,
    /// The id of its process.
    pub pid: u32,
    /// The release that it runs.
    pub version: String,
    /// Its API listener, as `host:port`.
    pub api: String,
    /// Its admin listener.
    pub admin: String,
    /// Its replication listener.
    pub replication: String,
    /// Its Redis listener, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redis: Option<String>,
    /// Its Sentinel listener, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sentinel: Option<String>,
    /// The fingerprint of its HTTPS certificate.
    pub certificate: Option<String>,
    /// True if it answers reads itself.
    pub serves_reads: bool,
    /// Its part in the other spaces. A release without spaces has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spaces: Option<NodeSpaces>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Announcement {
    /// A counter that makes each announcement of a node differ from the one before.
    count: u64,
    /// The time without a change after which the entry is removed.
    ttl_ms: u64,
    node: NodeEntry,
}

/// One node's access to the registry. Its calls block.
#[derive(Debug)]
pub struct Registry {
    database: Arc<dyn Database>,
    lease: Duration,
    own: Option<(Announcement, Instant)>,
    /// Each entry, and the time since which every read has found it.
    seen: BTreeMap<KeyValue, Instant>,
}

impl Registry {
    /// Creates the registry of a node whose leases last for `lease`.
    pub fn new(database: Arc<dyn Database>, lease: Duration) -> Self {
        Self { database, lease, own: None, seen: BTreeMap::new() }
    }

    /// Writes this node's entry, if it has changed or is due.
    pub fn announce(&mut self, node: NodeEntry, now: Instant) -> Result<(), DatabaseError> {
        let count = match &self.own {
            Some((own, at)) if own.node == node && now - *at < self.lease / 2 => return Ok(()),
            Some((own, _)) => own.count + 1,
            None => 0,
        };
        let ttl_ms = u64::try_from(2 * self.lease.as_millis()).unwrap_or(u64::MAX);
        let own = Announcement { count, ttl_ms, node };
        let value =
            serde_json::to_vec(&own).map_err(|error| DatabaseError::Refused(error.to_string()))?;
        self.database.announce(&key(&own.node), Some(&value))?;
        self.own = Some((own, now));
        Ok(())
    }

    /// Removes this node's entry.
    pub fn leave(&mut self) -> Result<(), DatabaseError> {
        self.own.take().map_or(Ok(()), |(own, _)| self.database.announce(&key(&own.node), None))
    }

    /// Returns the live nodes by name, and removes the other entries.
    pub fn read(&mut self, now: Instant) -> Result<Vec<NodeEntry>, DatabaseError> {
        // After a failure every wait begins again, because the others could not write either.
        let before = core::mem::take(&mut self.seen);
        let mut live = Vec::new();
        let all = Selection::Range {
            start: &[FORMAT],
            end: &[FORMAT + 1],
            is_descending: false,
            limit: NODES_MAX,
        };
        for entry in self.database.read(Area::Nodes, all, NODES_MAX * ENTRY_BYTES)?.entries {
            let since = before.get(&entry).copied().unwrap_or(now);
            match serde_json::from_slice::<Announcement>(&entry.1) {
                Ok(stored) if now - since < Duration::from_millis(stored.ttl_ms) => {
                    live.push(stored.node);
                }
                _ => self.database.announce(&entry.0, None)?,
            }
            self.seen.insert(entry, since);
        }
        Ok(live)
    }
}

/// A restarted node replaces its entry. Two nodes with one name keep both.
fn key(node: &NodeEntry) -> Vec<u8> {
    [&[FORMAT], node.name.as_bytes(), &[0], node.api.as_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::MemoryDatabase;

    const LEASE: Duration = Duration::from_secs(2);

    fn registries<const N: usize>() -> [Registry; N] {
        let database = Arc::new(MemoryDatabase::default());
        [(); N].map(|()| Registry::new(database.clone(), LEASE))
    }

    fn node(name: &str) -> NodeEntry {
        NodeEntry { name: name.to_owned(), api: "h:1".to_owned(), ..NodeEntry::default() }
    }

    #[test]
    fn an_entry_has_the_documented_format() {
        let [mut registry] = registries();
        let now = Instant::now();
        registry.announce(node("a"), now).unwrap();
        assert_eq!(registry.read(now).unwrap(), [node("a")]);
        let value = br#"{"count":0,"ttl_ms":4000,"node":{"name":"a","id":0,"relay_key":0,"pid":0,"version":"","api":"h:1","admin":"","replication":"","certificate":null,"serves_reads":false}}"#;
        assert!(registry.seen.contains_key(&(b"\x01a\0h:1".to_vec(), value.to_vec())));
    }

    #[test]
    fn a_silent_node_is_removed_and_may_return() {
        let [mut a, mut b] = registries();
        let began = Instant::now();
        b.announce(node("b"), began).unwrap();
        let counts = [0, 1, 2].map(|nth| {
            a.announce(node("a"), began + nth * LEASE).unwrap();
            a.read(began + nth * LEASE).unwrap().len()
        });
        assert_eq!((counts, b.read(began).unwrap()), ([2, 2, 1], vec![node("a")]));
        b.announce(node("b"), began + LEASE).unwrap();
        a.leave().unwrap();
        assert_eq!(a.read(began + 3 * LEASE).unwrap(), [node("b")]);
    }

    #[test]
    fn only_the_first_nodes_are_read() {
        let [mut registry] = registries();
        let now = Instant::now();
        for nth in 0..=NODES_MAX {
            registry.announce(node(&nth.to_string()), now).unwrap();
        }
        assert_eq!(registry.read(now).unwrap().len(), NODES_MAX);
    }
}
