//! The tombolo program: `serve` runs one region, `demo` runs a local cluster, and most other commands are
//! clients of a running region.

mod advice;
mod cli;
mod client;
mod commands;
mod demo;
mod failure;
mod health;
mod omitted_spaces;
mod output;
mod profile;
mod simulate;
mod storage_check;
mod storage_init;
mod stored_spaces;

use std::process::ExitCode;

use tombolo_server::{ServeOptions, logging};

use crate::cli::{Cli, CliCommand};
use crate::client::CliClient;

/// Runs the command that the arguments of this process name.
pub fn run() -> ExitCode {
    let Cli { command, asking } = cli::parse();
    asking.hide_token();
    let done = match &command {
        CliCommand::Serve(arguments) => tombolo_server::run(ServeOptions {
            config: arguments.config.as_deref(),
            end_with_parent: arguments.end_with_parent,
            demo_regions: &arguments.demo_regions,
        }),
        CliCommand::Demo(arguments) => demo::run(arguments, asking.space()),
        CliCommand::TestCluster => demo::test_cluster::run(),
        CliCommand::Simulate(arguments) => return simulate::run(arguments),
        CliCommand::Completions { shell } => cli::completions(*shell),
        CliCommand::Man { dir } => cli::manual_pages(dir),
        CliCommand::Health(arguments) => health::run(arguments, asking.space()),
        CliCommand::StorageCheck(arguments) => storage_check::run(arguments, asking.space()),
        CliCommand::StorageInit(arguments) => {
            if let Some(note) = omitted_spaces::before(&command, &asking, &CliClient::default()) {
                output::print_note(&note);
            }
            storage_init::run(arguments, asking.space())
        }
        other => return commands::run(&asking, other),
    };
    let code = match done {
        Ok(()) => {
            omitted_spaces::print_after(&command, &asking, &CliClient::default());
            ExitCode::SUCCESS
        }
        Err(error) => {
            logging::print_error(&error);
            advice::print_for_start(&command, &error);
            ExitCode::FAILURE
        }
    };
    logging::flush();
    code
}
