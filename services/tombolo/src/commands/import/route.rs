//! A route names the source and the target, and pairs their databases.

use std::collections::BTreeSet;

use tombolo_replication::space::SpaceName;
use tombolo_resp::Reply;

use super::connection::RespConnection;
use super::deadline::DeadlineCommand;
use super::endpoint::RedisEndpoint;
use super::info::ServerInfo;
use crate::cli::{ClientArgs, Import};
use crate::commands::pacer::Pacer;
use crate::failure::CliError;
use crate::output::{plain, print_note};

pub(super) struct Route {
    pub(super) from: RedisEndpoint,
    pub(super) to: RedisEndpoint,
    pub(super) pacer: Pacer,
    space: Option<SpaceName>,
}

/// A database of the source, and its number in the target.
#[derive(Clone, Copy)]
pub(super) struct DatabasePair {
    pub(super) from: u32,
    pub(super) to: u32,
}

/// The open connections of a route.
pub(super) struct ServerPair {
    pub(super) source: RespConnection,
    pub(super) target: RespConnection,
    /// The source's `INFO` when the connection was opened.
    pub(super) source_info: ServerInfo,
    pub(super) target_info: ServerInfo,
    pub(super) source_deadlines: DeadlineCommand,
}

impl Route {
    pub(super) fn parse(arguments: &Import, options: &ClientArgs) -> Result<Self, CliError> {
        let source_ca = arguments.source_ca.as_deref();
        let from = RedisEndpoint::parse("the source", &arguments.source, source_ca)?;
        let mut to = RedisEndpoint::parse("--to", &arguments.to, options.ca.as_deref())?;
        if to.database.is_some() && from.database.is_none() {
            return Err(usage("--to names a database, so the source must name one too"));
        }
        if let Some(token) = options.token.as_ref().filter(|_| to.password.is_empty()) {
            to.password = token.read()?.into_bytes();
        }
        Ok(Self { from, to, pacer: Pacer::new(arguments.pacing), space: options.space })
    }

    /// Connects to both servers, and refuses a route from a database to itself.
    pub(super) fn open(&self) -> Result<ServerPair, CliError> {
        let mut source = RespConnection::open(&self.from)?;
        let mut target = RespConnection::open(&self.to)?;
        let source_info = ServerInfo::read(&mut source)?;
        let target_info = ServerInfo::read(&mut target)?;
        if let Some(space) = self.space {
            let served = plain(target_info.field("tombolo_space").unwrap_or(SpaceName::DEFAULT));
            if served != space.as_str() {
                return Err(usage(&format!(
                    "{} serves the space {served}; name the Redis listener of {space} with --to",
                    self.to.url
                )));
            }
        }
        let run = source_info.field("run_id");
        let is_one_server =
            source.peer == target.peer || run.is_some() && run == target_info.field("run_id");
        if is_one_server && self.keeps_numbers() {
            return Err(usage("the source and --to are the same server"));
        }
        if target_info.field("tombolo_version").is_none() {
            self.pacer.turn_off();
        }
        let source_deadlines = DeadlineCommand::probe(&mut source)?;
        Ok(ServerPair { source, target, source_info, target_info, source_deadlines })
    }

    /// True if each database has the same number on both sides.
    pub(super) fn keeps_numbers(&self) -> bool {
        self.to.database.or(self.from.database) == self.from.database
    }

    pub(super) fn pair(&self, from: u32) -> DatabasePair {
        DatabasePair { from, to: self.to.database.unwrap_or(from) }
    }

    /// Returns the named database, or else those of the source that have keys on either side now.
    pub(super) fn used_pairs(
        &self,
        servers: &mut ServerPair,
    ) -> Result<Vec<DatabasePair>, CliError> {
        if let Some(database) = self.from.database {
            return Ok(vec![self.pair(database)]);
        }
        let mut used = BTreeSet::new();
        for server in [&mut servers.source, &mut servers.target] {
            used.extend(ServerInfo::read(server)?.used_databases(server)?);
        }
        let mut pairs = Vec::new();
        for database in used {
            match servers.source.select(database)? {
                Reply::Error(error) if error.starts_with("ERR") => {}
                _ => pairs.push(self.pair(database)),
            }
        }
        Ok(pairs)
    }

    /// Prints a note for each database whose hashes have TTLs on single fields. Returns true if there is one.
    pub(super) fn note_expiring_fields(&self, source: &ServerInfo) -> bool {
        let databases = self.from.database.map_or_else(|| source.listed_databases(), |it| vec![it]);
        let mut has_some = false;
        for database in databases {
            let hashes = source.hashes_with_expiring_fields(database);
            if hashes > 0 {
                has_some = true;
                print_note(&format!(
                    "database {database}: the TTLs of single fields are not copied (hashes that have some: {hashes})"
                ));
            }
        }
        has_some
    }
}

impl ServerPair {
    /// Refuses a node of a Redis Cluster, which lacks the keys of the other nodes.
    pub(super) fn refuse_redis_cluster(&self, option: &str) -> Result<(), CliError> {
        let is_node = |info: &ServerInfo| info.field("cluster_enabled") == Some("1");
        if is_node(&self.source_info) || is_node(&self.target_info) {
            return Err(usage(&format!(
                "{option} does not support Redis Cluster, because one node lacks the keys of the others"
            )));
        }
        Ok(())
    }
}

pub(super) fn usage(detail: &str) -> CliError {
    CliError::Usage { detail: detail.to_owned() }
}
