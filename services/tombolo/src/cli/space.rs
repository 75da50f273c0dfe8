//! Each command states its [`SpaceScope`], so none leaves out a space unnoticed.
//!
//! A command that ignored `--space` would act on other data than its user means. So it refuses the option.

use std::path::Path;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, CommandFactory as _, FromArgMatches as _};

use super::{
    Cli, CliCommand, HealthArgs, MembersSubcommand, ResolversSubcommand, TablesSubcommand,
    TokensSubcommand,
};
use crate::client::Address;

/// The spaces that a command works in without `--space`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SpaceScope<'a> {
    /// It concerns no space.
    None,
    /// It works on one thing that its arguments name, such as a table. It looks for that in `default`.
    One,
    /// It covers all spaces.
    All,
    /// It covers `default`, and names the other spaces on standard error.
    Default(SpaceSource<'a>),
}

/// The place where a command learns of the spaces that it omits.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SpaceSource<'a> {
    /// These admin listeners, or else that of `--admin-url`.
    Admin(&'a [Address]),
    /// These listeners, or else that of `--url`. The user may not reach an admin listener.
    Api(&'a [Address]),
    /// The region on this machine, which is asked without a token.
    Probe(&'a HealthArgs),
    /// The stored data of the region that has this settings file.
    Storage(&'a Path),
    /// The sections of this settings file that name a database.
    Sections(&'a Path),
    /// The data that the command itself opens or writes. It names the spaces in its own report.
    Command,
}

impl Cli {
    /// Reads the parsed arguments, and keeps the space only for a command that uses it.
    pub(crate) fn checked(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut cli = Self::from_arg_matches(matches)?;
        cli.asking.has_mixed_addresses = matches.value_source("url")
            == Some(ValueSource::CommandLine)
            && matches.value_source("admin_url") == Some(ValueSource::EnvVariable);
        let takes_space = !matches!(cli.command.space_scope(), SpaceScope::None);
        if matches.value_source("space") != Some(ValueSource::CommandLine) {
            // A shell exports the variable for its client commands, and also runs others.
            if !takes_space || matches!(cli.command, CliCommand::Health(_) | CliCommand::Demo(_)) {
                cli.asking.space = None;
            }
            return Ok(cli);
        }
        let cause = match cli.command {
            _ if takes_space => return Ok(cli),
            CliCommand::Tokens(_) => "tokens belong to the cluster, and a grant names its spaces",
            _ => "it does not work within one space",
        };
        let name = matches.subcommand_name().unwrap_or_default();
        let message = format!("`tombolo {name}` takes no --space: {cause}");
        Err(Self::command().error(ErrorKind::ArgumentConflict, message))
    }
}

impl CliCommand {
    /// The matches have no wildcard, so a new command must choose.
    ///
    /// `members promote` covers one space: a forced majority can split a space, so the operator names each.
    pub(crate) fn space_scope(&self) -> SpaceScope<'_> {
        let from_admin = SpaceScope::Default(SpaceSource::Admin(&[]));
        let from_api = SpaceScope::Default(SpaceSource::Api(&[]));
        match self {
            Self::Certs(_)
            | Self::Completions { .. }
            | Self::Init(_)
            | Self::Man { .. }
            | Self::Serve(_)
            | Self::Simulate(_)
            | Self::Spaces(_)
            | Self::TestCluster => SpaceScope::None,
            Self::Delete(_)
            | Self::Demo(_)
            | Self::Export(_)
            | Self::Get(_)
            | Self::Import(_)
            | Self::Patch(_)
            | Self::Put(_)
            | Self::Scan(_)
            | Self::Transact(_) => SpaceScope::One,
            Self::Changes(changes) if changes.table.is_some() => SpaceScope::One,
            Self::Conflicts(it) if it.table.is_some() || it.action.is_some() => SpaceScope::One,
            Self::Failover(it) if it.from.is_none() && !it.back => SpaceScope::One,
            Self::Backups(_)
            | Self::Doctor(_)
            | Self::Failover(_)
            | Self::Links(_)
            | Self::Status
            | Self::Verify => SpaceScope::All,
            Self::Audit(_) | Self::Counts | Self::Settings | Self::Verifications => from_admin,
            Self::Changes(_) | Self::Conflicts(_) => from_api,
            Self::Regions(regions) => SpaceScope::Default(SpaceSource::Api(&regions.urls)),
            Self::Watch(watch) => SpaceScope::Default(SpaceSource::Admin(&watch.urls)),
            Self::Health(health) => SpaceScope::Default(SpaceSource::Probe(health)),
            Self::RecoverFork(fork) => SpaceScope::Default(SpaceSource::Storage(&fork.config)),
            Self::StorageInit(init) => SpaceScope::Default(SpaceSource::Storage(&init.config)),
            Self::StorageCheck(check) => match &check.config {
                Some(file) => SpaceScope::Default(SpaceSource::Sections(file)),
                None => SpaceScope::One,
            },
            Self::Backup(_) | Self::ExportUnshipped(_) | Self::Restore(_) => {
                SpaceScope::Default(SpaceSource::Command)
            }
            Self::Members(members) => match &members.action {
                Some(MembersSubcommand::Remove { .. }) => SpaceScope::All,
                None
                | Some(
                    MembersSubcommand::List
                    | MembersSubcommand::Add { .. }
                    | MembersSubcommand::Promote,
                ) => from_admin,
            },
            Self::Resolvers(resolvers) => match &resolvers.action {
                None | Some(ResolversSubcommand::List) => from_admin,
                Some(
                    ResolversSubcommand::Show { .. }
                    | ResolversSubcommand::Rehearse { .. }
                    | ResolversSubcommand::Install(_)
                    | ResolversSubcommand::Delete { .. },
                ) => SpaceScope::One,
            },
            Self::Tables(tables) => match &tables.action {
                None | Some(TablesSubcommand::List) => from_api,
                Some(
                    TablesSubcommand::Show { .. }
                    | TablesSubcommand::Indexes { .. }
                    | TablesSubcommand::Define(_)
                    | TablesSubcommand::Alter(_)
                    | TablesSubcommand::Apply(_)
                    | TablesSubcommand::Drop { .. },
                ) => SpaceScope::One,
            },
            Self::Tokens(tokens) => match &tokens.action {
                Some(TokensSubcommand::Explain(_)) => SpaceScope::One,
                None
                | Some(
                    TokensSubcommand::List
                    | TokensSubcommand::Create(_)
                    | TokensSubcommand::Revoke { .. }
                    | TokensSubcommand::Recover { .. },
                ) => SpaceScope::None,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn space(line: &str) -> Result<String, ErrorKind> {
        let matches = Cli::command().try_get_matches_from(line.split(' '));
        let cli = matches.and_then(|matches| Cli::checked(&matches));
        cli.map(|cli| cli.asking.space_option()).map_err(|error| error.kind())
    }

    #[test]
    fn a_command_uses_the_space_or_refuses_it() {
        for line in ["t --space eu get a b", "t links pause a --space eu", "t --space eu health"] {
            assert_eq!(space(line).as_deref(), Ok(" --space eu"), "{line}");
        }
        assert_eq!(space("t tables --space default").as_deref(), Ok(""));
        for line in ["t --space eu serve", "t serve --space eu", "t tokens list --space eu"] {
            assert_eq!(space(line), Err(ErrorKind::ArgumentConflict), "{line}");
        }
        assert_eq!(space("t tables --space ../v1"), Err(ErrorKind::ValueValidation));
    }
}
