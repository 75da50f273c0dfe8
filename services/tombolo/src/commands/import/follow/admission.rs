//! A follower deletes the keys that its source lacks, so swapped arguments would erase production.
//!
//! These checks run before the first write to a target.

use tombolo_resp::{Bytes, Reply};

use super::status::SharedStatus;
use crate::commands::import::DATABASES;
use crate::commands::import::copier::is_temporary;
use crate::commands::import::route::{DatabasePair, Route, ServerPair, usage};
use crate::commands::import::scan::{KeyScan, missing_from};
use crate::commands::import::stream_reads::{array, field};
use crate::commands::import::watcher::SourceWatcher;
use crate::failure::CliError;

/// The start of the name that a follower gives its connection to the target.
const CLIENT_NAME: &str = "tombolo-follow";

/// The treatment of a target with keys that the source lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::commands::import) enum ExtraKeys {
    Refuse,
    Delete,
}

pub(super) fn source_identity(servers: &ServerPair) -> Result<String, CliError> {
    servers.source.info.identity().ok_or_else(|| {
        refusal("--follow needs the run_id in the source's INFO, to notice a restart; allow its user +info")
    })
}

/// Refuses the routes on which the follower's writes would come back to its source.
pub(super) fn check_servers(route: &Route, servers: &mut ServerPair) -> Result<(), CliError> {
    if route.keeps_numbers() && is_peer_region(servers)? {
        return Err(usage("the source and --to are regions of the same cluster"));
    }
    // The name comes first, so that two followers that start together cannot both miss the other.
    let database = route.to.database.or(route.from.database);
    let database = database.map_or("all".to_owned(), |it| it.to_string());
    let source_run = servers.source.info.field("run_id").unwrap_or_default();
    let name = format!("{CLIENT_NAME}/{source_run}/{database}");
    // Hosted services may refuse `CLIENT`. The manual says that this check then finds nothing.
    servers.target.connection.call(&[b"CLIENT", b"SETNAME", name.as_bytes()])?;
    let Reply::Bulk(clients) = servers.source.connection.call(&[b"CLIENT", b"LIST"])? else {
        return Ok(());
    };
    let target_run = servers.target.info.field("run_id").unwrap_or_default();
    let opposite = format!("name={CLIENT_NAME}/{target_run}/");
    let is_followed = |written: &str| {
        written == "all" || route.from.database.is_none_or(|it| it.to_string() == written)
    };
    let clients = String::from_utf8_lossy(&clients);
    if clients.split(' ').filter_map(|fact| fact.strip_prefix(&opposite)).any(is_followed) {
        return Err(refusal(
            "another `tombolo import --follow` copies from --to to the source; end it first, because both \
             directions at once undo writes",
        ));
    }
    Ok(())
}

/// True if the source is a region that lists the target's address among the other regions.
fn is_peer_region(servers: &mut ServerPair) -> Result<bool, CliError> {
    if !servers.source.is_region() {
        return Ok(false);
    }
    let regions = array(servers.source.connection.call(&[b"SENTINEL", b"SENTINELS", b"any"])?);
    let address = servers.target.connection.peer;
    let has = |region, name, value: String| field(region, name) == Ok(value.as_bytes().into());
    Ok(regions.iter().flatten().any(|region| {
        has(region, "ip", address.ip().to_string())
            && has(region, "port", address.port().to_string())
    }))
}

/// Fails at the first key that only the target has. It returns early after a signal.
pub(super) fn refuse_extra_keys(
    servers: &mut ServerPair,
    pairs: &[DatabasePair],
    watcher: &mut SourceWatcher,
    status: &SharedStatus,
) -> Result<(), CliError> {
    for pair in pairs.iter().filter(|pair| pair.to < DATABASES) {
        let mut scan = KeyScan::new(pair.to);
        while !status.get().must_stop()
            && let Some(names) = scan.next_page(&mut servers.target.connection)?
        {
            let missing = missing_from(&mut servers.source.connection, pair.from, names)?;
            watcher.confirm(&mut servers.source.connection)?;
            // A key may have expired on both sides since the scan.
            let expired = missing_from(&mut servers.target.connection, pair.to, missing.clone())?;
            for name in missing.into_iter().filter(|name| !expired.contains(name)) {
                let key = (pair.from, name);
                // The source had a dirty key a moment ago. A temporary key is that of an interrupted import.
                if !watcher.is_dirty(&key) && !is_temporary(&key.1) {
                    return Err(extra_key(pair.to, &key.1));
                }
                watcher.mark(key);
            }
        }
    }
    Ok(())
}

fn extra_key(database: u32, name: &Bytes) -> CliError {
    refusal(&format!(
        "the target has keys that the source lacks, such as \"{}\" in database {database}, and following would \
         delete them; list them with --compare, and pass --delete-extra if they may go",
        name.escape_ascii()
    ))
}

fn refusal(detail: &str) -> CliError {
    CliError::ImportRefused { detail: detail.to_owned() }
}
