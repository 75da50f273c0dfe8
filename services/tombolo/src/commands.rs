//! Dispatches the commands that call a region or work on its data directory, and reports their failures.

mod all_spaces;
mod audit;
mod backups;
mod certs;
mod changes;
mod conflicts;
mod delete_prefix;
mod doctor;
mod export;
mod failover;
mod forks;
mod gathering;
mod import;
mod init;
mod item_row;
mod items;
mod links;
mod load;
mod members;
mod pacer;
mod pages;
mod question;
mod regions;
mod reports;
mod resolvers;
mod retry;
mod scan;
mod spaces;
mod status;
mod tables;
mod tokens;
mod transact;
mod unshipped;
mod value;
mod verify;
mod watch;

use std::io::{self, Write as _};
use std::process::ExitCode;

use tombolo_storage::with_causes;

pub(crate) use self::init::Placement;
use crate::advice;
use crate::cli::{CliCommand, ClientArgs, OutputFormat, TokensSubcommand};
use crate::client::CliClient;
use crate::failure::CliError;
use crate::omitted_spaces;
use crate::output::Printer;

#[derive(Debug)]
pub(crate) struct CommandContext<'a> {
    pub(crate) options: &'a ClientArgs,
    pub(crate) client: CliClient,
    pub(crate) printer: Printer,
}

/// Runs `command`, reports any failure and returns the exit code.
pub(crate) fn run(options: &ClientArgs, command: &CliCommand) -> ExitCode {
    match execute(options, command) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            let failure = advice::add(options, command, failure);
            let failure = with_space_advice(options, command, failure);
            report(options.output, &failure);
            ExitCode::from(&failure)
        }
    }
}

fn execute(options: &ClientArgs, command: &CliCommand) -> Result<(), CliError> {
    let client = if calls_no_region(command) {
        CliClient::default()
    } else {
        CliClient::new(options, load::JOBS)?
    };
    let mut cx = CommandContext { options, client, printer: Printer::new(options.output) };
    if let Some(note) = omitted_spaces::before(command, options, &cx.client) {
        cx.printer.pin_note(note);
    }
    let result = match command {
        CliCommand::Init(arguments) => init::run(&mut cx, arguments),
        CliCommand::Status => status::run(&mut cx),
        CliCommand::Doctor(arguments) => doctor::run(&mut cx, arguments),
        CliCommand::Get(arguments) => items::get(&mut cx, arguments),
        CliCommand::Put(arguments) => items::put(&mut cx, arguments),
        CliCommand::Patch(arguments) => items::patch(&mut cx, arguments),
        CliCommand::Delete(arguments) => items::delete(&mut cx, arguments),
        CliCommand::Scan(arguments) => scan::run(&mut cx, arguments),
        CliCommand::Transact(arguments) => transact::run(&mut cx, arguments),
        CliCommand::Changes(arguments) => changes::run(&mut cx, arguments),
        CliCommand::Export(arguments) => export::run(&mut cx, arguments),
        CliCommand::Import(arguments) => import::run(&mut cx, arguments),
        CliCommand::Tables(arguments) => tables::run(&mut cx, arguments),
        CliCommand::Failover(arguments) => failover::run(&mut cx, arguments),
        CliCommand::Links(arguments) => links::run(&mut cx, arguments),
        CliCommand::Members(arguments) => members::run(&mut cx, arguments),
        CliCommand::Spaces(arguments) => spaces::run(&mut cx, arguments),
        CliCommand::Regions(arguments) => regions::run(&mut cx, arguments),
        CliCommand::Conflicts(arguments) => conflicts::run(&mut cx, arguments),
        CliCommand::Resolvers(arguments) => resolvers::run(&mut cx, arguments),
        CliCommand::Verify => verify::run(&mut cx),
        CliCommand::Verifications => verify::history(&mut cx),
        CliCommand::Counts => reports::counts(&mut cx),
        CliCommand::Settings => reports::settings(&mut cx),
        CliCommand::Tokens(arguments) => tokens::run(&mut cx, arguments),
        CliCommand::Audit(arguments) => audit::run(&mut cx, arguments),
        CliCommand::Certs(arguments) => certs::run(&mut cx, arguments),
        CliCommand::Backup(arguments) => backups::back_up(&mut cx, arguments),
        CliCommand::Backups(arguments) => backups::list(&mut cx, arguments),
        CliCommand::Restore(arguments) => backups::restore(&mut cx, arguments),
        CliCommand::RecoverFork(arguments) => forks::recover(&mut cx, arguments),
        CliCommand::ExportUnshipped(arguments) => unshipped::run(&mut cx, arguments),
        CliCommand::Watch(arguments) => watch::run(&mut cx, arguments),
        CliCommand::Serve(_)
        | CliCommand::Demo(_)
        | CliCommand::TestCluster
        | CliCommand::Simulate(_)
        | CliCommand::Health(_)
        | CliCommand::StorageCheck(_)
        | CliCommand::StorageInit(_)
        | CliCommand::Man { .. }
        | CliCommand::Completions { .. } => Ok(()),
    };
    let flushed = cx.printer.flush().map_err(CliError::Output);
    let has_printed =
        |it: &CliError| matches!(it, CliError::Reported { .. }) || it.is_broken_pipe();
    if result.as_ref().err().is_none_or(has_printed) {
        omitted_spaces::print_after(command, options, &cx.client);
    }
    // Save the session even if the command failed halfway.
    let saved = cx.client.session().save();
    // A closed pipe is no failure, so it must hide none.
    let mut failures = [result, flushed, saved].into_iter().filter_map(Result::err);
    failures.find(|failure| !failure.is_broken_pipe()).map_or(Ok(()), Err)
}

/// Such a command needs no token, so it must work when the file in `TOMBOLO_TOKEN` is lost.
fn calls_no_region(command: &CliCommand) -> bool {
    match command {
        CliCommand::Init(_)
        | CliCommand::Certs(_)
        | CliCommand::Backups(_)
        | CliCommand::RecoverFork(_) => true,
        CliCommand::Doctor(doctor) => doctor.config.is_some() || doctor.data_dir.is_some(),
        CliCommand::Restore(restore) => restore.table.is_none(),
        CliCommand::Tokens(tokens) => {
            matches!(tokens.action, Some(TokensSubcommand::Recover { .. }))
        }
        _ => false,
    }
}

/// An earlier release takes the prefix of a space for an unknown path.
fn with_space_advice(options: &ClientArgs, command: &CliCommand, failure: CliError) -> CliError {
    let feature = match command {
        CliCommand::Spaces(_) => "`tombolo spaces`",
        _ if options.space().is_some() => "--space",
        _ => return failure,
    };
    match &failure {
        CliError::Refused(problem) if problem.code() == Some("no_such_route") => {
            let advice = format!("{feature} needs a region that runs 0.4.0 or later.");
            CliError::Advised { failure: Box::new(failure), advice }
        }
        _ => failure,
    }
}

/// Prints a failure to standard error. With JSON output, a region's refusal is printed verbatim.
fn report(format: OutputFormat, failure: &CliError) {
    let text = match failure {
        CliError::Refused(problem) if format == OutputFormat::Json => problem.text.clone(),
        CliError::Advised { failure, .. } if format == OutputFormat::Json => {
            return report(format, failure);
        }
        _ => None,
    };
    let text = text.unwrap_or_else(|| format!("tombolo: {}", with_causes(failure)));
    // A failed write to standard error cannot be reported.
    writeln!(io::stderr(), "{text}").ok();
}
