//! `tombolo spaces` lists, creates, alters and drops spaces.
//!
//! The regions carry out a change by themselves. The command only watches them, so it is safe to interrupt.

mod backups;

use std::time::{Duration, Instant};

use serde_json::{Map, Value, json};
use tombolo_bodies::spaces::{SpaceBody, SpacesBody};

use super::{CommandContext, question};
use crate::cli::{OutputFormat, SpaceGoalArgs, SpaceWaitArgs, SpacesArgs, SpacesSubcommand};
use crate::client::{RestCall, RestReply, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, plain, print_note, with_spinner};

const PATH: &str = "/v1/spaces";

const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &SpacesArgs) -> Result<(), CliError> {
    match arguments.action.as_ref().unwrap_or(&SpacesSubcommand::List) {
        SpacesSubcommand::List => {
            let reply = send(cx, "GET", RestTarget::at(PATH))?;
            match cx.printer.format {
                OutputFormat::Json => Ok(cx.printer.line(&reply.body)?),
                OutputFormat::Table => print_rows(cx, &reply.read::<SpacesBody>()?.spaces),
            }
        }
        SpacesSubcommand::Create(goal) => {
            refuse_other_space(cx, goal)?;
            put(cx, goal, fields(goal))
        }
        SpacesSubcommand::Alter { goal, no_witness } => {
            let mut body = fields(goal);
            if *no_witness {
                body.insert("witness".to_owned(), Value::Null);
            }
            if body.is_empty() {
                let detail =
                    "nothing to alter; pass --regions, --witness, --no-witness or --outside";
                return Err(CliError::Usage { detail: detail.to_owned() });
            }
            // A mistyped name must not create a space.
            fetch_live(cx, &goal.name)?;
            put(cx, goal, body)
        }
        SpacesSubcommand::Drop { name, yes, wait } => {
            if !yes && question::has_person() {
                let regions = plain(&fetch_live(cx, name)?.regions.join(", "));
                if !question::ask(&format!(
                    "Drop the space {name:?}, and erase all its tables in {regions}?"
                ))? {
                    return Err(CliError::NotDropped { what: "space", name: name.clone() });
                }
            }
            drop_space(cx, name, *wait)
        }
    }
}

fn send(
    cx: &CommandContext<'_>,
    method: &'static str,
    target: RestTarget,
) -> Result<RestReply, CliError> {
    cx.client.send(RestCall::new(method, &cx.options.admin(), target))
}

fn target(name: &str) -> RestTarget {
    RestTarget::at(PATH).segment(name)
}

fn list(cx: &CommandContext<'_>) -> Result<Vec<SpaceBody>, CliError> {
    Ok(send(cx, "GET", RestTarget::at(PATH))?.read::<SpacesBody>()?.spaces)
}

fn fetch_live(cx: &CommandContext<'_>, name: &str) -> Result<SpaceBody, CliError> {
    let space: SpaceBody = send(cx, "GET", target(name))?.read()?;
    if space.state == "dropping" {
        return Err(CliError::SpaceDropped { name: name.to_owned() });
    }
    Ok(space)
}

/// A creation may be repeated. But with other options it would change the space, and might erase copies.
fn refuse_other_space(cx: &CommandContext<'_>, goal: &SpaceGoalArgs) -> Result<(), CliError> {
    let regions = goal.regions.as_deref().unwrap_or_default();
    let fits = |space: &SpaceBody| {
        space.regions.len() == regions.len()
            && space.regions.iter().all(|region| regions.contains(region))
            && (goal.witness.is_none() || goal.witness == space.witness)
            && goal.outside.as_ref().is_none_or(|outside| *outside == space.outside)
    };
    let is_alterable = |space: &SpaceBody| space.id.is_some() && space.state != "dropping";
    if list(cx)?.iter().any(|space| space.name == goal.name && is_alterable(space) && !fits(space))
    {
        return Err(CliError::SpaceExists { name: goal.name.clone() });
    }
    Ok(())
}

/// Returns the fields of the options that are given.
fn fields(goal: &SpaceGoalArgs) -> Map<String, Value> {
    let all = [
        ("regions", json!(goal.regions)),
        ("witness", json!(goal.witness)),
        ("outside", json!(goal.outside)),
    ];
    let given = all.into_iter().filter(|(_, value)| !value.is_null());
    given.map(|(name, value)| (name.to_owned(), value)).collect()
}

fn put(
    cx: &mut CommandContext<'_>,
    goal: &SpaceGoalArgs,
    body: Map<String, Value>,
) -> Result<(), CliError> {
    let admin = cx.options.admin();
    let call = RestCall::new("PUT", &admin, target(&goal.name)).json(Value::from(body).to_string());
    let reply = with_spinner("waiting for the regions", || cx.client.send(call))?;
    let began = Instant::now();
    let space = watch(cx, reply.read()?, goal.wait)?;
    let space = space.ok_or_else(|| CliError::SpaceDropped { name: goal.name.clone() })?;
    backups::wait(cx, Some(&space), goal.wait, began);
    match cx.printer.format {
        OutputFormat::Json => Ok(cx.printer.line(&json!(space).to_string())?),
        OutputFormat::Table => print_rows(cx, &[space]),
    }
}

fn drop_space(
    cx: &mut CommandContext<'_>,
    name: &str,
    wait: SpaceWaitArgs,
) -> Result<(), CliError> {
    let reply = with_spinner("erasing", || send(cx, "DELETE", target(name)))?;
    let began = Instant::now();
    let left = if reply.body.is_empty() { None } else { watch(cx, reply.read()?, wait)? };
    backups::wait(cx, None, wait, began);
    let line = match (cx.printer.format, left) {
        (OutputFormat::Json, left) => {
            json!({"name": name, "dropped": true, "erased": left.is_none()}).to_string()
        }
        (OutputFormat::Table, None) => format!("{} dropped", plain(name)),
        (OutputFormat::Table, Some(space)) => {
            format!("{} dropped; {}", plain(name), progress(&space))
        }
    };
    Ok(cx.printer.line(&line)?)
}

/// Reports each step until `space` is active. Returns `None` once it is dropped and erased.
fn watch(
    cx: &CommandContext<'_>,
    mut space: SpaceBody,
    wait: SpaceWaitArgs,
) -> Result<Option<SpaceBody>, CliError> {
    let began = Instant::now();
    let mut reported = String::new();
    while space.state != "active" && !wait.no_wait {
        let progress = progress(&space);
        if began.elapsed().as_secs() >= wait.timeout_s {
            return Err(CliError::SpaceUnsettled { progress });
        }
        if progress != reported {
            print_note(&format!("waiting: {progress}"));
            reported = progress;
        }
        // Nothing unparks this thread, and an early look would do no harm.
        std::thread::park_timeout(POLL_INTERVAL);
        let spaces = list(cx).map_err(|failure| CliError::Advised {
            failure: Box::new(failure),
            advice: "The change is agreed and goes on; `tombolo spaces` shows it.".to_owned(),
        })?;
        match spaces.into_iter().find(|listed| listed.id == space.id) {
            Some(listed) => space = listed,
            None => return Ok(None),
        }
    }
    Ok(Some(space))
}

/// Describes the copies that are not plain members.
fn progress(space: &SpaceBody) -> String {
    let copies = space.copies.iter().filter(|copy| copy.state != "member");
    let steps = copies.map(|copy| format!("{} is {}", copy.region, copy.state));
    let failure = space.here.error.iter().map(|error| format!("failed here: {error}"));
    plain(&steps.chain(failure).collect::<Vec<_>>().join(", "))
}

fn print_rows(cx: &mut CommandContext<'_>, spaces: &[SpaceBody]) -> Result<(), CliError> {
    let names = ["SPACE", "STATE", "REGIONS", "WITNESS", "OUTSIDE", "HERE", "HOLDER", "NOTE"];
    let mut grid = Grid::new(names).optional("WITNESS").optional("HOLDER").optional("NOTE");
    for space in spaces {
        let here = match space.here.status.as_deref() {
            None | Some("serving") => space.here.role.clone(),
            Some(status) => format!("{} ({status})", space.here.role),
        };
        let cells: [&str; 8] = [
            &space.name,
            &space.state,
            &space.regions.join(","),
            space.witness.as_deref().unwrap_or_default(),
            if space.id.is_some() { &space.outside } else { "-" },
            &here,
            space.here.holder.as_deref().unwrap_or_default(),
            &progress(space),
        ];
        grid.row(cells.map(plain));
    }
    Ok(cx.printer.grid(&mut grid)?)
}
