//! The help shows the common commands first, in groups, and each client option in one line.
//!
//! Clap can do neither, so this file supplies those texts. Manual pages and completions use the plain definition.

use std::fmt::Write as _;

use clap::builder::styling::Style;
use clap::{Arg, Command, CommandFactory as _};

use super::Cli;

pub(super) const USAGE: &str = "tombolo <COMMAND> [OPTIONS]";

/// Every command stands in exactly one group.
const GROUPS: &str = "\
Start:
  demo       Run three regions on this machine; --tour shows what they do
  init       Write the settings, certificates and first token of a cluster
  serve      Run one region

Data:
  tables     List, define, alter and drop tables
  get        Read items
  put        Write an item, or load a file
  patch      Change part of an item, or increment a counter
  delete     Delete an item, or all with a prefix
  scan       List items by key or by index
  conflicts  List the writes that lost, and restore them

Operate:
  status     Show the regions, and what fails now
  doctor     List every fault and risk, with its remedy
  failover   Show or move the region that takes a table's writes
  links      List, pause and resume replication
  members    List, add and remove regions
  tokens     Create and revoke access tokens
  backup     Back up a region
  restore    Restore a region or a table

More, each with --help:
  data       transact, changes, export, import, counts, resolvers, spaces
  inspect    watch, regions, health, settings, audit, backups, verify,
             verifications
  set up     certs, storage-check, storage-init
  rescue     recover-fork, export-unshipped
  tools      completions, man, simulate, test-cluster
";

const CLIENT_OPTIONS: &str = "\
\x20     --url <URL>              A region's API [TOMBOLO_URL, 127.0.0.1:7401]
      --admin-url <URL>        Its admin listener [TOMBOLO_ADMIN_URL, port + 1]
      --ca <FILE>              The CA to trust [TOMBOLO_CA]
      --token <TOKEN|@FILE>    An access token or a JWT [TOMBOLO_TOKEN]
      --space <NAME>           The space to work in [TOMBOLO_SPACE]
      --session <TOKEN|@FILE>  See your earlier writes in any region
  -o, --output <table|json>    The output format
";

const LAST_LINES: &str = "\
\x20 -h, --help                   Print help
  -V, --version                Print the version

Exit codes: 0 success, 1 failure, 2 wrong usage, 3 not found,
            4 refused or in conflict, 5 region unreachable";

/// Returns the definition of the command line, with its help texts.
pub(super) fn command() -> Command {
    let program = Cli::command().mut_args(|option| option.hide(true));
    let heading = *program.get_styles().get_header();
    let page = format!("{GROUPS}\nOptions:\n{CLIENT_OPTIONS}{LAST_LINES}");
    let template =
        format!("{{about}}.\n\n{{usage-heading}} {{usage}}\n\n{}", with_headings(&page, heading));
    let options = with_headings(&format!("Client options:\n{CLIENT_OPTIONS}"), heading);
    program
        .long_about(None)
        .override_usage(USAGE)
        .help_template(template)
        .mut_subcommands(|command| with_client_options(command, &options))
}

fn with_client_options(command: Command, options: &str) -> Command {
    // A command that calls no region has its own copy of these options.
    if command.get_arguments().map(Arg::get_id).any(|id| id == "admin_url") {
        return command;
    }
    command
        .after_help(options.to_owned())
        .mut_subcommands(|below| with_client_options(below, options))
}

fn with_headings(text: &str, heading: Style) -> String {
    text.lines().fold(String::new(), |mut styled, line| {
        let style = if line.ends_with(':') { heading } else { Style::new() };
        // A write to a string cannot fail.
        writeln!(styled, "{style}{line}{style:#}").ok();
        styled
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn help(line: &str) -> String {
        command().try_get_matches_from(line.split(' ')).unwrap_err().to_string()
    }

    #[test]
    fn each_command_is_in_exactly_one_group() {
        let (described, more) = GROUPS.split_once("More, each with --help:\n").unwrap();
        let entries = described.lines().filter(|line| line.starts_with(' '));
        let mut listed: Vec<_> =
            entries.filter_map(|line| line.split_whitespace().next()).collect();
        let names = more.lines().flat_map(|line| line[13..].split(','));
        listed.extend(names.map(str::trim).filter(|name| !name.is_empty()));
        listed.sort_unstable();

        let program = Cli::command();
        let mut all: Vec<_> = program.get_subcommands().map(Command::get_name).collect();
        all.sort_unstable();
        assert_eq!(listed, all);
    }

    #[test]
    fn each_client_option_has_one_line_with_its_variable() {
        let program = Cli::command();
        assert_eq!(CLIENT_OPTIONS.lines().count(), program.get_arguments().count());
        for option in program.get_arguments() {
            let name = format!("--{} <", option.get_long().unwrap());
            let line = CLIENT_OPTIONS.lines().find(|line| line.contains(&name)).expect(&name);
            assert!(option.get_env().is_none_or(|name| line.contains(name.to_str().unwrap())));
        }
        assert!(CLIENT_OPTIONS.contains(crate::cli::DEFAULT_URL));
    }

    #[test]
    fn the_short_and_the_long_help_are_one_page_of_eighty_columns() {
        let page = help("tombolo -h");
        assert_eq!([help("tombolo --help"), help("tombolo help")], [page.clone(), page.clone()]);
        assert!(page.contains(GROUPS) && page.contains(CLIENT_OPTIONS), "{page}");
        assert!(page.lines().all(|line| line.len() <= 80), "{page}");
    }

    #[test]
    fn a_command_that_calls_a_region_lists_the_client_options_once() {
        for line in ["tombolo get --help", "tombolo put --help", "tombolo links pause -h"] {
            let page = help(line);
            assert!(page.contains(CLIENT_OPTIONS), "{page}");
            assert_eq!(page.matches("--session <").count(), 1, "{page}");
        }
        for line in ["tombolo serve --help", "tombolo certs init --help"] {
            assert!(!help(line).contains("--token"), "{line}");
        }
    }

    #[test]
    fn a_choice_lists_its_values_and_leaves_other_words_to_the_region() {
        for (line, values) in [
            ("tombolo tables define -h", "[possible values: register, counter, set,"),
            ("tombolo tables alter -h", "[possible values: last_write_wins, first_write_wins,"),
            (
                "tombolo tokens create -h",
                "[possible values: read, write, monitor, operate, administer]",
            ),
            ("tombolo get -h", "[possible values: eventual, read_your_writes,"),
        ] {
            assert!(help(line).contains(values), "{}", help(line));
        }
        let unknown = ["tombolo", "tables", "define", "t", "--type", "json"];
        assert!(command().try_get_matches_from(unknown).is_ok());
    }
}
