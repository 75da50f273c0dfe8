//! Two applications can share a Redis while only one has moved. On the way back, the other's database is empty in the
//! source, and looks as if it had been flushed.
//!
//! So a follower deletes only in the databases where it has seen the source hold keys.

use std::collections::BTreeSet;

use crate::commands::import::DATABASES;
use crate::commands::import::connection::RespConnection;
use crate::commands::import::route::{DatabasePair, ServerPair};
use crate::commands::import::scan::KeyScan;
use crate::failure::CliError;
use crate::output::print_note;

/// The source's databases that have had keys.
#[derive(Default)]
pub(super) struct FollowedDatabases(BTreeSet<u32>);

impl FollowedDatabases {
    pub(super) fn insert(&mut self, database: u32) {
        self.0.insert(database);
    }

    /// Returns those of `pairs` that a pass may visit, and names the others that have keys in the target.
    pub(super) fn select(
        &mut self,
        servers: &mut ServerPair,
        pairs: Vec<DatabasePair>,
    ) -> Result<Vec<DatabasePair>, CliError> {
        let mut followed = Vec::new();
        for pair in pairs {
            if self.0.contains(&pair.from) || has_keys(&mut servers.source.connection, pair.from)? {
                self.insert(pair.from);
                followed.push(pair);
            } else if target_has_keys(servers, pair)? {
                print_note(&format!(
                    "database {}: the source has had no keys in it, so the target keeps its own",
                    pair.from
                ));
            }
        }
        Ok(followed)
    }
}

/// Fails if only the target has keys in a database. That also stops a supervisor from starting the follower again on an
/// emptied source.
pub(super) fn refuse_empty_source(
    servers: &mut ServerPair,
    pairs: &[DatabasePair],
) -> Result<(), CliError> {
    for pair in pairs {
        if !has_keys(&mut servers.source.connection, pair.from)? && target_has_keys(servers, *pair)?
        {
            let DatabasePair { from, to } = pair;
            let detail = format!(
                "the source is empty in database {from}, so following would delete all keys of the target's \
                 database {to}; name another database with /DB after the source, or run FLUSHDB in that one first"
            );
            return Err(CliError::ImportRefused { detail });
        }
    }
    Ok(())
}

fn target_has_keys(servers: &mut ServerPair, pair: DatabasePair) -> Result<bool, CliError> {
    Ok(pair.to < DATABASES && has_keys(&mut servers.target.connection, pair.to)?)
}

fn has_keys(server: &mut RespConnection, database: u32) -> Result<bool, CliError> {
    let mut scan = KeyScan::new(database);
    while let Some(names) = scan.next_page(server)? {
        if !names.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}
