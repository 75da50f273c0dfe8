//! A command that ignored `--space` would act on other data than its user means. So it refuses the option.

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, CommandFactory as _, FromArgMatches as _};

use super::{Cli, CliCommand, TokensArgs, TokensSubcommand};

impl Cli {
    /// Reads the parsed arguments, and keeps the space only for a command that uses it.
    pub(crate) fn checked(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut cli = Self::from_arg_matches(matches)?;
        if cli.command.takes_space() {
            return Ok(cli);
        }
        // A shell exports the variable for its client commands, and also runs others.
        if matches.value_source("space") != Some(ValueSource::CommandLine) {
            cli.asking.space = None;
            return Ok(cli);
        }
        let cause = match cli.command {
            CliCommand::Health(_) | CliCommand::Demo(_) => return Ok(cli),
            CliCommand::Tokens(_) => "tokens belong to the cluster, and a grant names its spaces",
            _ => "it does not work within one space",
        };
        let name = matches.subcommand_name().unwrap_or_default();
        let message = format!("`tombolo {name}` takes no --space: {cause}");
        Err(Self::command().error(ErrorKind::ArgumentConflict, message))
    }
}

impl CliCommand {
    fn takes_space(&self) -> bool {
        matches!(
            self,
            Self::Audit(_)
                | Self::Backup(_)
                | Self::Backups(_)
                | Self::Changes(_)
                | Self::Conflicts(_)
                | Self::Counts
                | Self::Delete(_)
                | Self::Doctor(_)
                | Self::Export(_)
                | Self::ExportUnshipped(_)
                | Self::Failover(_)
                | Self::Get(_)
                | Self::Import(_)
                | Self::Links(_)
                | Self::Members(_)
                | Self::Patch(_)
                | Self::Put(_)
                | Self::RecoverFork(_)
                | Self::Regions(_)
                | Self::Resolvers(_)
                | Self::Restore(_)
                | Self::Scan(_)
                | Self::Settings
                | Self::StorageCheck(_)
                | Self::StorageInit(_)
                | Self::Tables(_)
                | Self::Tokens(TokensArgs { action: Some(TokensSubcommand::Explain(_)), .. })
                | Self::Transact(_)
                | Self::Verifications
                | Self::Verify
                | Self::Watch(_)
        )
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
