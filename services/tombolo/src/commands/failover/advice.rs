//! A refused move says which region it lacks. The remedy depends on the whole cluster: a home that is lost to all
//! needs a failover, but one behind a single cut link does not. So the command asks the rule that the doctor uses.

use tombolo_bodies::problem::ProblemBody;
use tombolo_bodies::tables::TablesBody;
use tombolo_findings::{ClusterStatus, Finding, refused_move};
use tombolo_replication::space::SpaceName;

use crate::cli::Failover;
use crate::client::{RestCall, RestTarget};
use crate::commands::CommandContext;
use crate::failure::CliError;
use crate::output::plain;

/// Adds the operator's next step to a failure, if there is one. `space` overrides that of the command.
pub(super) fn add(
    cx: &CommandContext<'_>,
    arguments: &Failover,
    space: Option<SpaceName>,
    failure: CliError,
) -> CliError {
    let advice = match (&failure, &arguments.to) {
        (CliError::Unreachable { .. }, _) => {
            Some("If that region is down, ask another one with --url or --admin-url.".to_owned())
        }
        (CliError::Refused(problem), Some(to)) if problem.status == 503 && !arguments.force => {
            problem.body().and_then(|refusal| match examine(cx, arguments, space, to, refusal) {
                Ok(finding) => finding.as_ref().map(describe),
                Err(cause) => Some(format!("The cluster's state is unknown: {cause}")),
            })
        }
        _ => None,
    };
    match advice {
        Some(advice) => CliError::Advised { failure: Box::new(failure), advice },
        None => failure,
    }
}

fn examine(
    cx: &CommandContext<'_>,
    arguments: &Failover,
    space: Option<SpaceName>,
    to: &str,
    refusal: &ProblemBody,
) -> Result<Option<Finding>, CliError> {
    let admin = cx.options.admin().or_https_if(cx.options.ca.is_some());
    let get =
        |path| cx.client.send(RestCall::new("GET", &admin, RestTarget::at(path)).in_space(space));
    let status = ClusterStatus::gathered(get("/v1/cluster")?.read()?, admin.to_string());
    let mut tables = get("/v1/tables")?.read::<TablesBody>()?.tables;
    tables.retain(|table| match &arguments.table {
        Some(name) => table.name == *name,
        None => table.home() == arguments.from.as_deref(),
    });
    Ok(refused_move(&status, &tables, to, refusal))
}

/// Gives the advice with its cost, and then each command on a line of its own.
fn describe(finding: &Finding) -> String {
    let mut costs: Vec<_> = finding.remedies.iter().map(|remedy| remedy.cost.as_str()).collect();
    costs.dedup();
    let mut lines = vec![plain(&format!("{} {}", finding.advice, costs.join(" ")))];
    lines.extend(finding.remedies.iter().map(|remedy| format!("  {}", remedy.command)));
    lines.join("\n")
}
