//! An operator who moves the homes of a region before its restart means those of every space.
//!
//! So without `--space`, such a command makes its call in each space. The server does not do that for it, so each route
//! keeps its meaning, and each space checks its own grants.
//!
//! A space that fails stops no other, and nothing is printed before the last call, so a closed pipe skips none. The
//! result of `default` comes first, in the form that it has without spaces, so that scripts can read it as before.

use std::collections::BTreeMap;
use std::{io, panic, thread};

use serde_json::value::{RawValue, to_raw_value};
use tombolo_bodies::spaces::SpaceBody;
use tombolo_findings::format::list;
use tombolo_replication::space::SpaceName;
use tombolo_storage::with_causes;

use super::CommandContext;
use crate::cli::OutputFormat;
use crate::client::{ProblemReply, RestReply, SpaceList};
use crate::failure::CliError;
use crate::output::{Printer, plain, print_note};

/// A command that makes one call in each space.
pub(super) trait SpaceCommand: Sync {
    fn purpose(&self) -> Purpose;

    /// Makes the call in `space`. `None` stands for that of `--space`, or else for `default`.
    fn send(
        &self,
        cx: &CommandContext<'_>,
        space: Option<SpaceName>,
    ) -> Result<RestReply, CliError>;

    /// Decides whether a space beside `default` gets the call, and makes it.
    fn visit(
        &self,
        cx: &CommandContext<'_>,
        space: &FurtherSpace<'_>,
    ) -> Result<SpaceOutcome, CliError> {
        self.send(cx, Some(space.name)).map(SpaceOutcome::Answered)
    }

    /// Prints one answer for people. It gets the name of its `space` if the command has looked at several.
    fn print(
        &self,
        printer: &mut Printer,
        reply: &RestReply,
        space: Option<SpaceName>,
    ) -> Result<(), CliError>;

    /// Fails if an answer reports a fault.
    fn verdict(&self, _reply: &RestReply) -> Result<(), CliError> {
        Ok(())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// It examines one space after another. It omits a space that the token lacks, so that a monitor of `default`
    /// stays quiet.
    Report,
    /// It changes all spaces at once, so that the waits for a lost region do not add up. It fails in a space that the
    /// token lacks, so that a script does not restart a region that is still a home there.
    Change,
}

/// A space beside `default`.
pub(super) struct FurtherSpace<'a> {
    pub(super) name: SpaceName,
    pub(super) listed: &'a SpaceBody,
    /// True if the asked region runs a copy.
    pub(super) is_local: bool,
}

pub(super) enum SpaceOutcome {
    Answered(RestReply),
    /// The command has nothing to do in this space.
    Unconcerned,
    /// The command cannot cover this space, for this reason. The exit code stays.
    Omitted(String),
}

type SpaceResult = (SpaceName, Result<SpaceOutcome, CliError>);
/// A JSON object whose values keep their exact text.
type Fields = BTreeMap<String, Box<RawValue>>;

pub(super) fn run(
    cx: &mut CommandContext<'_>,
    command: &impl SpaceCommand,
) -> Result<(), CliError> {
    if cx.options.space.is_some() {
        return run_in_one(cx, command);
    }
    match cx.client.list_spaces(&cx.options.admin()) {
        Ok(listed) if listed.spaces.is_empty() => run_in_one(cx, command),
        Ok(listed) => {
            let results = visit_all(cx, command, &listed);
            let printed = match cx.printer.format {
                OutputFormat::Json => print_json(&mut cx.printer, &results),
                OutputFormat::Table => print_tables(&mut cx.printer, command, &results),
            };
            let flushed = cx.printer.flush().map_err(CliError::Output);
            conclude(command, results).and(printed).and(flushed)
        }
        // The call itself would wait as long again.
        Err(failure @ CliError::Unanswered { .. }) => Err(failure),
        Err(failure) => {
            run_in_one(cx, command)?;
            Err(CliError::SpacesUnlisted { cause: with_causes(&failure) })
        }
    }
}

fn run_in_one(cx: &mut CommandContext<'_>, command: &impl SpaceCommand) -> Result<(), CliError> {
    let reply = command.send(cx, None)?;
    match cx.printer.format {
        OutputFormat::Json => cx.printer.line(&reply.body)?,
        OutputFormat::Table => command.print(&mut cx.printer, &reply, None)?,
    }
    command.verdict(&reply)
}

/// Returns the results of all spaces, with that of `default` first.
fn visit_all(
    cx: &CommandContext<'_>,
    command: &impl SpaceCommand,
    listed: &SpaceList,
) -> Vec<SpaceResult> {
    let further = listed.spaces.iter().filter_map(|space| {
        let name = space.name.parse().ok()?;
        Some(FurtherSpace { name, listed: space, is_local: listed.is_local(space) })
    });
    let in_default = || (SpaceName::default(), command.send(cx, None).map(SpaceOutcome::Answered));
    let visit = |space: FurtherSpace<'_>| match command.visit(cx, &space) {
        Err(CliError::Refused(problem @ ProblemReply { status: 403, .. }))
            if command.purpose() == Purpose::Report =>
        {
            (space.name, Ok(SpaceOutcome::Omitted(problem.to_string())))
        }
        result => (space.name, result),
    };
    match command.purpose() {
        Purpose::Report => [in_default()].into_iter().chain(further.map(visit)).collect(),
        Purpose::Change => thread::scope(|scope| {
            let threads: Vec<_> = further.map(|space| scope.spawn(move || visit(space))).collect();
            let joined = threads.into_iter().map(thread::ScopedJoinHandle::join);
            let others = joined.map(|it| it.unwrap_or_else(|cause| panic::resume_unwind(cause)));
            [in_default()].into_iter().chain(others).collect()
        }),
    }
}

fn print_tables(
    printer: &mut Printer,
    command: &impl SpaceCommand,
    results: &[SpaceResult],
) -> Result<(), CliError> {
    for (space, result) in results {
        let Ok(SpaceOutcome::Answered(reply)) = result else { continue };
        if !space.is_default() {
            printer.line(&format!("\nspace {space}:"))?;
        }
        command.print(printer, reply, Some(*space))?;
    }
    Ok(())
}

/// Prints the answer of `default`, with those of the other spaces in the field `spaces`.
fn print_json(printer: &mut Printer, results: &[SpaceResult]) -> Result<(), CliError> {
    let mut whole = Fields::new();
    let mut further = Vec::new();
    for (space, result) in results {
        let mut fields = match result {
            Ok(SpaceOutcome::Answered(reply)) => reply.read()?,
            Ok(SpaceOutcome::Unconcerned) => continue,
            Ok(SpaceOutcome::Omitted(reason)) => Fields::from([field("omitted", reason)?]),
            Err(failure) => Fields::from([field("error", &with_causes(failure))?]),
        };
        if space.is_default() {
            whole = fields;
        } else {
            fields.extend([field("space", space)?]);
            further.push(fields);
        }
    }
    whole.extend([field("spaces", &further)?]);
    Ok(printer.line(&serde_json::to_string(&whole).map_err(io::Error::from)?)?)
}

fn field(name: &str, value: &impl serde::Serialize) -> io::Result<(String, Box<RawValue>)> {
    Ok((name.to_owned(), to_raw_value(value)?))
}

/// Names the spaces that were omitted or have failed. The largest exit code of the failures counts.
fn conclude(command: &impl SpaceCommand, results: Vec<SpaceResult>) -> Result<(), CliError> {
    let mut failures = Vec::new();
    for (space, result) in results {
        let verdict = result.and_then(|outcome| match outcome {
            SpaceOutcome::Answered(reply) => command.verdict(&reply),
            SpaceOutcome::Unconcerned => Ok(()),
            SpaceOutcome::Omitted(reason) => {
                print_note(&format!("this omits the space {space}: {}", plain(&reason)));
                Ok(())
            }
        });
        failures.extend(verdict.err().map(|failure| (space, failure)));
    }
    // A failure of `default` alone keeps the form that it has without spaces.
    if failures.iter().all(|(space, _)| space.is_default()) {
        return failures.pop().map_or(Ok(()), |(_, failure)| Err(failure));
    }
    for (space, failure) in &failures {
        print_note(&format!("space {space}: {}", with_causes(failure)));
    }
    let names: Vec<_> = failures.iter().map(|(space, _)| space.as_str()).collect();
    let noun = if names.len() == 1 { "space" } else { "spaces" };
    let code = failures.iter().map(|(_, failure)| failure.code()).fold(1, u8::max);
    Err(CliError::FailedInSpaces { spaces: format!("{noun} {}", list(&names)), code })
}
