//! Defines the command line.

mod access;
mod backups;
mod changes;
mod choice;
mod client_args;
mod demo;
mod forks;
mod help;
mod import;
mod items;
mod operators;
mod pacing;
mod resolvers;
mod setup;
mod simulate;
mod space;
mod spaces;
mod strategy;
mod suggestion;
mod tables;
mod tips;
mod ttl;
mod unshipped;
mod version;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs, io, process};

use anyhow::Context as _;
use clap::error::ErrorKind;
use clap::{Args, CommandFactory, Parser, Subcommand};
use clap_complete::Shell;
use tombolo_server::PageRegion;

pub(crate) use self::access::{
    AuditArgs, CertsArgs, CertsSubcommand, CreateToken, ExplainToken, TokensArgs, TokensSubcommand,
};
pub(crate) use self::backups::{Backup, BackupsArgs, Restore};
pub(crate) use self::changes::Changes;
pub(crate) use self::client_args::{ClientArgs, DEFAULT_URL, OutputFormat};
pub(crate) use self::demo::{Demo, DemoLatency, TourArgs};
pub(crate) use self::forks::RecoverFork;
pub(crate) use self::import::Import;
pub(crate) use self::items::{
    Delete, Export, FileFormat, Get, PatchArgs, Put, RangeArgs, ScanArgs, Transact,
};
pub(crate) use self::operators::{
    ConflictsArgs, ConflictsSubcommand, LinksArgs, LinksSubcommand, MembersArgs, MembersSubcommand,
    RegionsArgs, WatchArgs,
};
pub(crate) use self::pacing::PacingArgs;
pub(crate) use self::resolvers::{Install, ResolversArgs, ResolversSubcommand};
pub(crate) use self::setup::{Doctor, Init, StorageCheck, StorageInit};
pub(crate) use self::simulate::Simulate;
pub(crate) use self::space::{SpaceScope, SpaceSource};
pub(crate) use self::spaces::{SpaceGoalArgs, SpaceWaitArgs, SpacesArgs, SpacesSubcommand};
pub(crate) use self::strategy::{Failover, StrategyArgs};
pub(crate) use self::tables::{Alter, Apply, Define, SchemaArgs, TablesArgs, TablesSubcommand};
pub(crate) use self::ttl::TimeToLive;
pub(crate) use self::unshipped::ExportUnshipped;

/// A geo-replicated store in which every region accepts writes.
///
/// Exit codes: 0 success, 1 failure, 2 wrong usage, 3 not found, 4 refused or in conflict, 5 region
/// unreachable.
#[derive(Debug, Parser)]
#[command(version = version::VERSION,  propagate_version = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: CliCommand,
    #[command(flatten)]
    pub(crate) asking: ClientArgs,
}

// A command without a comment here takes its help from its arguments' struct.
#[derive(Debug, Subcommand)]
pub(crate) enum CliCommand {
    /// Run the server of one region.
    ///
    /// Without --config, it runs the region `local` alone on loopback, with its data in ./tombolo-local.
    #[command(args = ClientArgs::hidden_except(&[]))]
    Serve(Serve),
    /// Check that the region of a settings file is ready on this machine.
    ///
    /// It asks /readyz, needs no token and checks no certificate. Exits with 1 unless the region is ready.
    #[command(args = ClientArgs::hidden_except(&["space"]))]
    Health(HealthArgs),
    /// Run a cluster on this machine, with realistic latency between its regions.
    ///
    /// With --space, it also creates that space in two of its regions, and prints commands to try it.
    #[command(args = ClientArgs::hidden_except(&["space"]))]
    Demo(Demo),
    /// Run a throwaway cluster for the test fixtures of the clients.
    ///
    /// It reads its options and then commands from standard input, as lines of JSON. At the end of the input it
    /// kills the regions and deletes their data. See docs/build/testing.md#other-languages.
    #[command(args = ClientArgs::hidden_except(&[]))]
    TestCluster,
    #[command(args = ClientArgs::hidden_except(&["output"]))]
    Init(Init),
    /// Show the regions, what fails now, and what to do.
    ///
    /// It covers all spaces, unless --space names one. Exits with 0 whenever it gets the reports; scripts use
    /// `tombolo doctor`.
    Status,
    Doctor(Doctor),
    #[command(args = ClientArgs::hidden_except(&["space"]))]
    StorageCheck(StorageCheck),
    #[command(args = ClientArgs::hidden_except(&["space"]))]
    StorageInit(StorageInit),
    /// Read an item, or several from one view.
    Get(Get),
    /// Write an item, or load items from a file.
    ///
    /// A load exits with 4 if it leaves data of the file out, and names that data.
    Put(Put),
    /// Apply operations to an item, such as incrementing a counter or changing a document's fields.
    Patch(PatchArgs),
    /// Delete an item, or all items with a prefix.
    Delete(Delete),
    /// Write several items together: all or none.
    Transact(Transact),
    /// List a table's items in key order, or look them up in an index.
    Scan(ScanArgs),
    /// Print the changes of items in causal order.
    Changes(Changes),
    /// Write the items of a table to standard output, in a format that `put --from` loads.
    ///
    /// With --whole, it exits with 4 if it leaves data out, and names that data.
    Export(Export),
    Import(Import),
    /// List, create, alter and drop tables.
    Tables(Box<TablesArgs>),
    /// Show or move the home of a leader-follower table: the region that accepts its writes.
    ///
    /// Without --to, show the home and any stranded writes, which a former home did not replicate in time.
    /// With --to alone, make a planned switchover: the current home hands over all its writes.
    /// With --back, make planned switchovers to the declared homes, as after a rolling restart.
    Failover(Failover),
    /// List, pause, resume and resync the replication links to other regions.
    ///
    /// It covers all spaces that the region holds, unless --space names one.
    Links(LinksArgs),
    /// List, add and remove the regions of the cluster.
    Members(MembersArgs),
    /// List, create, alter and drop spaces: sets of tables that stay in chosen regions.
    Spaces(SpacesArgs),
    /// Show the identity and replication progress of regions.
    Regions(RegionsArgs),
    /// List and resolve conflicts between concurrent writes.
    Conflicts(ConflictsArgs),
    /// List, rehearse, install and delete the JavaScript functions of custom resolvers.
    Resolvers(ResolversArgs),
    /// Compare the region's data with every other region, and repair differences.
    ///
    /// It covers all spaces, unless --space names one. Exits with 4 if anything differed, and with 1 if a region
    /// could not be compared.
    Verify,
    /// List the region's latest data comparisons with other regions, newest first.
    Verifications,
    /// Show the number of items and open conflicts of each table.
    Counts,
    /// Show a running region's settings and where each value comes from.
    Settings,
    /// List, create, explain and revoke the tokens with which clients authenticate.
    Tokens(TokensArgs),
    /// List the operators' actions in all regions, and their refusals, newest first.
    Audit(AuditArgs),
    /// Create a certificate authority (CA), and certificates for regions.
    #[command(args = ClientArgs::hidden_except(&["output"]))]
    Certs(CertsArgs),
    /// Back up a running region.
    Backup(Backup),
    #[command(args = ClientArgs::hidden_except(&["output", "space"]))]
    Backups(BackupsArgs),
    Restore(Restore),
    #[command(args = ClientArgs::hidden_except(&["output", "space"]))]
    RecoverFork(RecoverFork),
    ExportUnshipped(ExportUnshipped),
    Watch(WatchArgs),
    #[command(args = ClientArgs::hidden_except(&[]))]
    Simulate(Simulate),
    /// Print a shell's completion script.
    #[command(args = ClientArgs::hidden_except(&[]))]
    Completions {
        /// The shell to generate the script for.
        shell: Shell,
    },
    /// Write a manual page for every command.
    #[command(args = ClientArgs::hidden_except(&[]))]
    Man {
        /// The directory for the pages, such as /usr/local/share/man/man1.
        dir: PathBuf,
    },
}

/// The arguments of `tombolo serve`.
#[derive(Debug, Args)]
pub(crate) struct Serve {
    /// The settings file. Environment variables named `TOMBOLO__SECTION__KEY` override it.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Exit when the parent process exits.
    #[arg(long, hide = true)]
    pub(crate) end_with_parent: bool,
    /// Serve the demo's pages, and let them use this region.
    #[arg(long = "demo-region", hide = true, value_name = "NAME=PORT")]
    pub(crate) demo_regions: Vec<PageRegion>,
}

/// The arguments of `tombolo health`.
#[derive(Debug, Args)]
pub(crate) struct HealthArgs {
    /// The region's settings file, if it runs with one.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// How long to wait for the answer.
    #[arg(long, default_value_t = 3_000, value_name = "MS")]
    pub(crate) timeout_ms: u32,
}

/// Reads the arguments of this process. It exits after the help, and after a usage error.
pub(crate) fn parse() -> Cli {
    let mut program = help::command();
    let matches = program.try_get_matches_from_mut(env::args_os());
    match matches.and_then(|matches| Cli::checked(&matches)) {
        Ok(cli) => cli,
        Err(error)
            if error.kind() == ErrorKind::MissingSubcommand && tips::is_of_first_word(&error) =>
        {
            // A failed write to standard error cannot be reported.
            write!(io::stderr(), "{}", program.render_help()).ok();
            process::exit(error.exit_code())
        }
        Err(error) => tips::revise(error, &program).exit(),
    }
}

pub(crate) fn completions(shell: Shell) -> anyhow::Result<()> {
    let mut out = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "tombolo", &mut out);
    crate::output::LossyStdout.write_all(&out).context("cannot write to standard output")
}

pub(crate) fn manual_pages(dir: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(dir)
        .and_then(|()| clap_mangen::generate_to(Cli::command(), dir))
        .with_context(|| format!("cannot write manual pages to {}", dir.display()))
}

/// Exits with a usage error, as the parser does. Checks that need all arguments use this.
pub(crate) fn exit_with_usage_error(reason: &anyhow::Error) -> ! {
    help::command().error(ErrorKind::ValueValidation, format!("{reason:#}")).exit()
}

#[cfg(test)]
mod tests {
    use tombolo_causality::RegionId;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
        help::command().debug_assert();
    }

    #[test]
    fn every_command_and_argument_has_a_help_text() {
        let mut commands = vec![Cli::command()];
        while let Some(command) = commands.pop() {
            let name = command.get_name();
            assert!(command.get_about().is_some(), "{name}");
            for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
                assert!(argument.get_help().is_some(), "{name} {}", argument.get_id());
            }
            commands.extend(command.get_subcommands().cloned());
        }
    }

    fn refused(arguments: &[&str]) -> Option<ErrorKind> {
        let all = [&["tombolo"], arguments].concat();
        Cli::try_parse_from(all).err().map(|error| error.kind())
    }

    #[test]
    fn a_put_takes_a_key_and_a_value_or_a_file() {
        assert_eq!(refused(&["put", "t", "k", "1"]), None);
        assert_eq!(refused(&["put", "t", "k", "-1"]), None);
        assert_eq!(refused(&["put", "t", "k", "-"]), None);
        assert_eq!(refused(&["put", "t", "--from", "f"]), None);
        assert_eq!(refused(&["put", "t"]), Some(ErrorKind::MissingRequiredArgument));
        assert_eq!(refused(&["put", "t", "k"]), Some(ErrorKind::MissingRequiredArgument));
        let both = Some(ErrorKind::ArgumentConflict);
        assert_eq!(refused(&["put", "t", "k", "1", "--from", "f"]), both);
        assert_eq!(refused(&["put", "t", "--from", "f", "--if-match", "AQ"]), both);
        assert_eq!(refused(&["put", "t", "k", "1", "--if-match", "AQ", "--if-absent"]), both);
    }

    #[test]
    fn client_options_may_precede_or_follow_the_command() {
        for arguments in [
            ["tombolo", "--url", "a:1", "-o", "json", "links", "pause", "b"],
            ["tombolo", "links", "pause", "b", "--url", "a:1", "-o", "json"],
        ] {
            let client_args = Cli::parse_from(arguments).asking;
            assert_eq!(
                (client_args.url.to_string(), client_args.output),
                ("http://a:1".into(), OutputFormat::Json)
            );
            assert_eq!(client_args.admin().to_string(), "http://a:2");
        }
        let admin = ["tombolo", "links", "--url", "a:1", "--admin-url", "b:9"];
        assert_eq!(Cli::parse_from(admin).asking.admin().to_string(), "http://b:9");
        assert_eq!(refused(&["links", "--url", "ftp://a"]), Some(ErrorKind::ValueValidation));
    }

    fn help(command: &str) -> String {
        help::command()
            .try_get_matches_from(["tombolo", command, "--help"])
            .unwrap_err()
            .to_string()
    }

    #[test]
    fn commands_that_call_no_region_accept_client_options_but_do_not_list_them() {
        let options =
            ["--url=a:1", "--admin-url=a:2", "--session=s", "--ca=f", "--token=t", "--output=json"];
        for (command, prints_json) in [
            (&["serve", "--config=f"][..], false),
            (&["demo"], false),
            (&["simulate"], false),
            (&["completions", "bash"], false),
            (&["backups", "a"], true),
            (&["recover-fork", "--config=f"], true),
        ] {
            let help = help(command[0]);
            for hidden in ["--url", "--admin-url", "--session", "--token", "Client options"] {
                assert!(!help.contains(hidden), "{help}");
            }
            assert_eq!(help.contains("--output"), prints_json, "{help}");
            for arguments in [[command, &options], [&options, command]] {
                let cli = Cli::parse_from([&["tombolo"], arguments[0], arguments[1]].concat());
                assert_eq!(cli.asking.output, OutputFormat::Json, "{arguments:?}");
            }
        }
        assert!(help("get").contains("--url"));
    }

    #[test]
    fn the_long_help_explains_a_command() {
        for command in ["restore", "recover-fork", "verify"] {
            assert!(help(command).contains("Exits with"), "{command}");
        }
    }

    #[test]
    fn create_is_another_name_for_define() {
        let [create, define] = ["create", "define"].map(|verb| {
            format!("{:?}", Cli::parse_from(["tombolo", "tables", verb, "t", "--type", "set"]))
        });
        assert_eq!(create, define);
        assert!(help("tables").contains(": create]"));
    }

    #[test]
    fn a_move_back_is_planned_and_names_no_region() {
        assert_eq!(refused(&["failover", "--back"]), None);
        assert_eq!(refused(&["failover", "--back", "t", "--dry-run"]), None);
        for option in ["--to=b", "--from=a", "--unplanned", "--force", "--restore=c"] {
            assert_eq!(refused(&["failover", "--back", option]), Some(ErrorKind::ArgumentConflict));
        }
    }

    #[test]
    fn the_options_of_a_failover_need_a_new_home() {
        assert_eq!(refused(&["failover", "t"]), None);
        assert_eq!(refused(&["failover", "--from", "a", "--to", "b"]), None);
        for lacking in [&["failover", "--from", "a"], &["failover", "--to", "b"]] {
            assert_eq!(refused(lacking), Some(ErrorKind::MissingRequiredArgument));
        }
        let both = ["failover", "t", "--from", "a", "--to", "b"];
        assert_eq!(refused(&both), Some(ErrorKind::ArgumentConflict));
        for option in ["--dry-run", "--unplanned", "--force"] {
            assert_eq!(
                refused(&["failover", "t", option]),
                Some(ErrorKind::MissingRequiredArgument)
            );
            assert_eq!(refused(&["failover", "t", "--to", "b", option]), None);
        }
    }

    #[test]
    fn conflicts_are_listed_or_settled() {
        assert_eq!(refused(&["conflicts", "--table", "t", "--key", "k"]), None);
        assert_eq!(refused(&["conflicts", "--state", "open"]), None);
        assert_eq!(refused(&["conflicts", "restore", "c1"]), None);
        assert_eq!(refused(&["conflicts", "undo", "c1"]), None);
        assert_eq!(refused(&["conflicts", "--key", "k"]), None);
    }

    #[test]
    fn a_restore_needs_a_target_or_a_settings_file() {
        assert_eq!(refused(&["restore", "--from", "b", "--to", "d"]), None);
        assert_eq!(refused(&["restore", "--from", "b", "--config", "r.toml"]), None);
        let missing = Some(ErrorKind::MissingRequiredArgument);
        assert_eq!(refused(&["restore", "--from", "b"]), missing);
        assert_eq!(refused(&["restore", "--from", "b", "--to", "d", "--foreign"]), missing);
        assert_eq!(refused(&["restore", "--from=b", "--table=t", "--as=u"]), None);
        assert_eq!(refused(&["restore", "--from=b", "--table=t"]), missing);
        for option in ["--table=t", "--as=u", "--resume"] {
            assert_eq!(
                refused(&["restore", "--from=b", "--to=d", option]),
                Some(ErrorKind::ArgumentConflict)
            );
        }
    }

    #[test]
    fn a_watch_polls_at_most_ten_times_a_second() {
        assert_eq!(refused(&["watch", "--interval-ms", "100"]), None);
        let too_often = refused(&["watch", "--interval-ms", "99"]);
        assert_eq!(too_often, Some(ErrorKind::ValueValidation));
    }

    #[test]
    fn the_tour_takes_no_option_that_changes_its_cluster() {
        assert_eq!(refused(&["demo", "--tour", "--pause", "--base-port=8000"]), None);
        assert_eq!(refused(&["demo", "--pause"]), Some(ErrorKind::MissingRequiredArgument));
        for option in ["--regions=us-east", "--data-dir=d", "--wan=none", "--nodes=2"] {
            assert_eq!(refused(&["demo", "--tour", option]), Some(ErrorKind::ArgumentConflict));
        }
    }

    #[test]
    fn the_demo_has_the_defaults_of_the_contract() {
        let CliCommand::Demo(demo) = Cli::parse_from(["tombolo", "demo"]).command else {
            panic!("another command");
        };
        let names: Vec<_> = demo.regions.iter().map(RegionId::as_str).collect();
        assert_eq!(names, ["us-east", "eu-west", "ap-southeast"]);
        assert_eq!((demo.base_port, demo.wan, demo.restart), (7400, DemoLatency::Real, false));
    }
}
