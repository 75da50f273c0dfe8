//! `tombolo failover --from` moves all tables of one home. In each space they move together, or none does.

use serde_json::json;
use tombolo_bodies::homes::FailoverBody;
use tombolo_bodies::tables::TablesBody;
use tombolo_findings::format::{abridge, list};
use tombolo_replication::space::SpaceName;

use super::{advice, kind, write};
use crate::cli::Failover;
use crate::client::{RestCall, RestReply, RestTarget};
use crate::commands::CommandContext;
use crate::commands::all_spaces::{FurtherSpace, Purpose, SpaceCommand, SpaceOutcome};
use crate::failure::CliError;
use crate::output::{Printer, plain};

pub(super) struct MoveFrom<'a> {
    pub(super) from: &'a str,
    pub(super) arguments: &'a Failover,
}

impl SpaceCommand for MoveFrom<'_> {
    fn purpose(&self) -> Purpose {
        Purpose::Change
    }

    fn send(
        &self,
        cx: &CommandContext<'_>,
        space: Option<SpaceName>,
    ) -> Result<RestReply, CliError> {
        let Failover { from, to, dry_run, force, .. } = self.arguments;
        let kind = kind(self.arguments);
        let body =
            json!({"from": from, "to": to, "kind": kind, "dry_run": dry_run, "force": force});
        let admin = cx.options.admin();
        let call = RestCall::new("POST", &admin, RestTarget::at("/v1/failover")).in_space(space);
        let sent = cx.client.send(call.json(body.to_string()));
        sent.map_err(|failure| advice::add(cx, self.arguments, space, failure))
    }

    fn visit(
        &self,
        cx: &CommandContext<'_>,
        space: &FurtherSpace<'_>,
    ) -> Result<SpaceOutcome, CliError> {
        if space.listed.copy(self.from).is_none() {
            return Ok(SpaceOutcome::Unconcerned);
        }
        match self.send(cx, Some(space.name)) {
            // One of the two regions is no member of the space. This matters only if a table has to move.
            Err(CliError::Refused(problem)) if problem.code() == Some("regions_mismatch") => {
                self.check_nothing_stays(cx, space).map(|()| SpaceOutcome::Unconcerned)
            }
            sent => sent.map(SpaceOutcome::Answered),
        }
    }

    fn print(
        &self,
        printer: &mut Printer,
        reply: &RestReply,
        space: Option<SpaceName>,
    ) -> Result<(), CliError> {
        let FailoverBody { tables, .. } = reply.read()?;
        if !tables.is_empty() {
            return Ok(write(&tables, self.arguments.dry_run, printer.out())?);
        }
        let of_space = space.map(|space| format!(" of the space {space}")).unwrap_or_default();
        Ok(printer.line(&format!("no table{of_space} has {} as its home", plain(self.from)))?)
    }
}

impl MoveFrom<'_> {
    /// Fails if a table of `space` has its home in the region that is to be left.
    fn check_nothing_stays(
        &self,
        cx: &CommandContext<'_>,
        space: &FurtherSpace<'_>,
    ) -> Result<(), CliError> {
        let mut target = RestTarget::at("/v1/tables");
        // A region that has just restarted may not know the homes. After the loss of a region there may be no quorum.
        if kind(self.arguments) == "planned" {
            target = target.with("consistency", "quorum");
        }
        let admin = cx.options.admin();
        let reply = cx.client.send(RestCall::new("GET", &admin, target).in_space(space.name))?;
        let TablesBody { tables, .. } = reply.read()?;
        let homed = tables.iter().filter(|table| table.home() == Some(self.from));
        let homed: Vec<_> = homed.map(|table| table.name.as_str()).collect();
        if homed.is_empty() {
            return Ok(());
        }
        let others: Vec<_> = space.listed.serving().filter(|region| *region != self.from).collect();
        let advice = match others[..] {
            [] => "no other region holds it".to_owned(),
            [only] => format!("repeat the command with --space {} --to {only}", space.name),
            _ => format!(
                "repeat the command with --space {}, and with one of {} as --to",
                space.name,
                list(&others)
            ),
        };
        let to = self.arguments.to.as_deref().unwrap_or_default();
        let detail = format!(
            "{} is still the home of {}, because {to} does not hold this space; {advice}",
            self.from,
            abridge(&homed)
        );
        Err(CliError::HomeOutsideSpace { detail: plain(&detail) })
    }
}
