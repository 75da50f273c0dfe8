//! `tombolo import` copies the keys of a Redis server to a region's Redis listener.
//!
//! It only reads from the source. One transaction replaces each key and sets its deadline, so an interrupted import
//! can be repeated. `copier/large.rs` has the one exception.

mod connection;
mod copier;
mod endpoint;
mod key;

use serde_json::json;
use tombolo_replication::space::SpaceName;
use tombolo_resp::Reply;

use self::connection::RespConnection;
use self::copier::Copier;
use self::endpoint::RedisEndpoint;
use super::CommandContext;
use crate::cli::{Import, OutputFormat};
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// The number of databases of a region, and of Redis by default.
const DATABASES: u32 = 16;

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Import) -> Result<(), CliError> {
    let usage = |detail: &str| Err(CliError::Usage { detail: detail.to_owned() });
    let from =
        RedisEndpoint::parse("the source", &arguments.source, arguments.source_ca.as_deref())?;
    let mut to = RedisEndpoint::parse("--to", &arguments.to, cx.options.ca.as_deref())?;
    if to.database.is_some() && from.database.is_none() {
        return usage("--to names a database, so the source must name one too");
    }
    if let Some(token) = cx.options.token.as_ref().filter(|_| to.password.is_empty()) {
        to.password = token.read()?.into_bytes();
    }
    let (mut source, mut target) = (RespConnection::open(&from)?, RespConnection::open(&to)?);
    let (info, target_info) = (source.info()?, target.info()?);
    if let Some(space) = cx.options.space {
        let served = target_info.lines().find_map(|line| line.strip_prefix("tombolo_space:"));
        let served = plain(served.unwrap_or(SpaceName::DEFAULT));
        if served != space.as_str() {
            return usage(&format!(
                "{} serves the space {served}; name the Redis listener of {space} with --to",
                to.url
            ));
        }
    }
    let is_shared = |line: &str| line.starts_with("run_id:") && target_info.contains(line);
    let is_one_server = source.peer == target.peer || info.lines().any(is_shared);
    if is_one_server && to.database.or(from.database) == from.database {
        return usage("the source and --to are the same server");
    }
    if info.contains("cluster_enabled:1") {
        print_note("the source is one node of a Redis Cluster; import each of its masters");
    }
    let databases = match from.database {
        Some(database) => vec![database],
        None => databases(&mut source, &info)?,
    };
    let mut copier = Copier::new(source, target)?;
    let ended =
        databases.iter().copied().try_for_each(|it| copier.copy(it, to.database.unwrap_or(it)));
    let Copier { written, gone, failed, bar, .. } = copier;
    bar.finish_and_clear();
    cx.printer.line(&match cx.printer.format {
        OutputFormat::Json => {
            json!({"written": written, "not_written": failed, "gone": gone}).to_string()
        }
        OutputFormat::Table if gone == 0 => format!("{written} written, {failed} not written"),
        OutputFormat::Table => format!(
            "{written} written, {failed} not written; {gone} expired or were deleted meanwhile"
        ),
    })?;
    ended.map_err(|failure| CliError::Advised {
        failure: Box::new(failure),
        advice: "The import is incomplete. Run the command again.".to_owned(),
    })?;
    let count = |database| Some((database, hashes_with_expiring_fields(&info, database)?));
    let expiring: Vec<_> = databases.into_iter().filter_map(count).collect();
    for (database, hashes) in &expiring {
        print_note(&format!(
            "database {database}: the TTLs of single fields are not copied (hashes that have some: {hashes})"
        ));
    }
    if failed > 0 {
        return Err(CliError::PartialLoad { failed, seen: written + gone + failed, code: 4 });
    }
    if expiring.is_empty() { Ok(()) } else { Err(CliError::LeftOut) }
}

/// Returns the number of hashes in `database` whose fields have TTLs of their own, if `info` shows any.
fn hashes_with_expiring_fields(info: &str, database: u32) -> Option<u64> {
    let prefix = format!("db{database}:");
    let counts = info.lines().find_map(|line| line.strip_prefix(&prefix))?;
    let mut counts = counts.split(',').filter_map(|count| count.split_once('='));
    // Redis and Valkey name this count differently.
    let (_, hashes) =
        counts.find(|(name, _)| matches!(*name, "subexpiry" | "keys_with_volatile_items"))?;
    hashes.parse().ok().filter(|hashes| *hashes > 0)
}

/// Returns the databases that `info` lists, or else those that the source can select.
fn databases(source: &mut RespConnection, info: &str) -> Result<Vec<u32>, CliError> {
    let number = |line: &str| line.strip_prefix("db")?.split_once(':')?.0.parse().ok();
    let listed: Vec<u32> = info.lines().filter_map(number).collect();
    if !listed.is_empty() {
        return Ok(listed);
    }
    for database in 1..DATABASES {
        if matches!(source.select(database)?, Reply::Error(error) if error.starts_with("ERR")) {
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
        let found = [0, 1, 2, 3].map(|database| hashes_with_expiring_fields(info, database));
        assert_eq!(found, [None, Some(3), None, None]);
    }
}
