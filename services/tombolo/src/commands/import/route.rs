//! A route names the source and the target, and pairs their databases.

use std::collections::BTreeSet;

use tombolo_replication::space::SpaceName;
use tombolo_resp::Reply;

use super::endpoint::{End, RedisEndpoint, TlsFiles};
use super::info::ServerInfo;
use super::server::Server;
use crate::cli::{ClientArgs, Import};
use crate::commands::pacer::Pacer;
use crate::failure::CliError;
use crate::output::{plain, print_note};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Once,
    Follow,
    Compare,
}

pub(super) struct Route {
    pub(super) mode: Mode,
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
    pub(super) source: Server,
    pub(super) target: Server,
    /// The findings of the check of both ends, beside the faults that it refuses.
    warnings: Vec<String>,
}

impl Route {
    pub(super) fn parse(arguments: &Import, options: &ClientArgs) -> Result<Self, CliError> {
        let source_files = TlsFiles {
            ca: arguments.source_ca.clone(),
            identity: arguments.source_cert.clone().zip(arguments.source_key.clone()),
        };
        let target_files = TlsFiles {
            ca: options.ca.clone(),
            identity: arguments.to_cert.clone().zip(arguments.to_key.clone()),
        };
        let from = RedisEndpoint::parse(End::SOURCE, &arguments.source, source_files)?;
        let mut to = RedisEndpoint::parse(End::TARGET, &arguments.to, target_files)?;
        if to.database.is_some() && from.database.is_none() {
            return Err(usage("--to names a database, so the source must name one too"));
        }
        if let Some(token) = options.token.as_ref().filter(|_| to.password.is_empty()) {
            to.password = token.read()?.into_bytes();
        }
        let mode = match (arguments.compare, arguments.follow) {
            (true, _) => Mode::Compare,
            (false, true) => Mode::Follow,
            (false, false) => Mode::Once,
        };
        Ok(Self { mode, from, to, pacer: Pacer::new(arguments.pacing), space: options.space })
    }

    /// Connects to both servers, and checks that they can be the ends of this route.
    pub(super) fn open(&self) -> Result<ServerPair, CliError> {
        let mut source = Server::open(&self.from)?;
        let mut target = Server::open(&self.to)?;
        self.check_space(&target)?;
        let run = source.info.field("run_id");
        let is_one_server = source.connection.peer == target.connection.peer
            || run.is_some() && run == target.info.field("run_id");
        if is_one_server && self.keeps_numbers() {
            return Err(usage("the source and --to are the same server"));
        }
        if !target.is_region() {
            self.pacer.turn_off();
        }
        let mut warnings = Vec::from_iter(self.check_redis_cluster(&source, &target)?);
        warnings.extend(source.prepare_reads()?);
        if self.mode == Mode::Compare && !target.is_region() {
            warnings.extend(target.prepare_reads()?);
        }
        for server in [&mut source, &mut target] {
            warnings.extend(warn_of_unseen_regions(server)?);
        }
        Ok(ServerPair { source, target, warnings })
    }

    fn check_space(&self, target: &Server) -> Result<(), CliError> {
        let served = plain(target.info.field("tombolo_space").unwrap_or(SpaceName::DEFAULT));
        match self.space {
            Some(space) if served != space.as_str() => Err(usage(&format!(
                "{} serves the space {served}; name the Redis listener of {space} with --to",
                self.to.url
            ))),
            _ => Ok(()),
        }
    }

    /// A node of a Redis Cluster lacks the keys of the other nodes. Returns a warning if the mode can bear that.
    fn check_redis_cluster(
        &self,
        source: &Server,
        target: &Server,
    ) -> Result<Option<String>, CliError> {
        let is_node = |server: &Server| server.info.field("cluster_enabled") == Some("1");
        let option = match self.mode {
            Mode::Once => {
                let warning =
                    "the source is one node of a Redis Cluster; import each of its masters";
                return Ok(is_node(source).then(|| warning.to_owned()));
            }
            Mode::Follow => "--follow",
            Mode::Compare => "--compare",
        };
        if is_node(source) || is_node(target) {
            return Err(usage(&format!(
                "{option} does not support Redis Cluster, because one node lacks the keys of the others"
            )));
        }
        Ok(None)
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
        for server in [&mut servers.source.connection, &mut servers.target.connection] {
            used.extend(ServerInfo::read(server)?.used_databases(server)?);
        }
        let mut pairs = Vec::new();
        for database in used {
            match servers.source.connection.select(database)? {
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
    pub(super) fn print_warnings(&self) {
        for warning in &self.warnings {
            print_note(warning);
        }
    }
}

/// Returns a warning for a region of an earlier release, which tells nothing of its peers.
fn warn_of_unseen_regions(server: &mut Server) -> Result<Option<String>, CliError> {
    if !server.is_region() {
        return Ok(None);
    }
    let regions = ServerInfo::read_sections(&mut server.connection, &["regions"])?;
    Ok(regions.field("members").is_none().then(|| {
        format!(
            "{} runs an earlier release, so this command cannot see whether all regions have the same writes; \
             check that with `tombolo status`",
            server.name
        )
    }))
}

pub(super) fn usage(detail: &str) -> CliError {
    CliError::Usage { detail: detail.to_owned() }
}
