//! `tombolo tables apply` brings tables up to the definitions of a file.
//!
//! The region says which changes are safe. It reads every definition before the first change, so a typing error
//! changes nothing. Each change is conditional, so several deployments can apply their files at once.

use serde_json::{Value, json};
use tombolo_bodies::problem::{DifferenceBody, ProblemBody};

use super::file::{self, NamedDefinition};
use crate::cli::{Apply, OutputFormat};
use crate::client::{ProblemReply, RestCall, RestTarget};
use crate::commands::{CommandContext, value};
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// The attempts for one table, while other calls change it.
const APPLY_ATTEMPTS_MAX: usize = 8;

enum TableStep {
    Create,
    Alter { patch: Value, etag: String },
    Nothing,
}

struct TablePlan {
    step: TableStep,
    differences: Vec<DifferenceBody>,
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Apply) -> Result<(), CliError> {
    let source = if arguments.file == "-" { "standard input" } else { &arguments.file };
    let tables = file::parse(&value::read_file(&arguments.file)?)
        .map_err(|fault| CliError::Usage { detail: format!("{source}: {fault}") })?;
    let mut plans = Vec::new();
    for table in &tables {
        plans.push(
            plan(cx, table)
                .map_err(|failure| stopped_at(table, failure, "Nothing was changed."))?,
        );
    }
    let mut unsafe_tables = Vec::new();
    for (table, mut plan) in tables.iter().zip(plans) {
        if !arguments.dry_run {
            plan = execute(cx, table, plan)
                .map_err(|failure| stopped_at(table, failure, "You can repeat the command."))?;
        }
        print(cx, &table.name, &plan, arguments)?;
        if plan.differences.iter().any(|difference| !difference.safe) {
            unsafe_tables.push(table.name.clone());
        }
    }
    if unsafe_tables.is_empty() {
        Ok(())
    } else {
        Err(CliError::UnsafeChanges { tables: unsafe_tables })
    }
}

fn stopped_at(table: &NamedDefinition, failure: CliError, effect: &str) -> CliError {
    let advice = format!("Stopped at table {}. {effect}", table.name);
    CliError::Advised { failure: Box::new(failure), advice }
}

/// Asks for the differences, by definitions whose conditions let them create nothing.
fn plan(cx: &CommandContext<'_>, table: &NamedDefinition) -> Result<TablePlan, CliError> {
    // No table has the first tag. The second tells a missing table from a region that lists no differences.
    for tag in [r#""none""#, "*"] {
        let call = RestCall::new("PUT", &cx.options.url, RestTarget::table(&table.name));
        let call = call.read_only().headers(vec![("if-match", tag.to_owned())]);
        let refusal = match cx.client.send(call.json(table.definition.to_string())) {
            Ok(_) => return Ok(TablePlan { step: TableStep::Nothing, differences: Vec::new() }),
            Err(CliError::Refused(refusal)) => refusal,
            Err(failure) => return Err(failure),
        };
        if let Some(ProblemBody {
            differences: Some(differences), patch, etag: Some(etag), ..
        }) = refusal.body()
        {
            let step = match patch {
                Some(patch) => TableStep::Alter { patch: patch.clone(), etag: etag.clone() },
                None => TableStep::Nothing,
            };
            return Ok(TablePlan { step, differences: differences.clone() });
        }
        if refusal.status != 412 {
            return Err(CliError::Refused(refusal));
        }
    }
    Ok(TablePlan { step: TableStep::Create, differences: Vec::new() })
}

/// Takes the planned step, and plans again if the table has changed. Returns the plan that took effect.
fn execute(
    cx: &CommandContext<'_>,
    table: &NamedDefinition,
    mut planned: TablePlan,
) -> Result<TablePlan, CliError> {
    let mut attempts = 0;
    loop {
        let (method, condition, body) = match &planned.step {
            TableStep::Create => ("PUT", ("if-none-match", "*".to_owned()), &table.definition),
            TableStep::Alter { patch, etag } => ("PATCH", ("if-match", etag.clone()), patch),
            TableStep::Nothing => return Ok(planned),
        };
        let call = RestCall::new(method, &cx.options.url, RestTarget::table(&table.name));
        attempts += 1;
        match cx.client.send(call.headers(vec![condition]).json(body.to_string())) {
            Err(CliError::Refused(ProblemReply { status: 412, .. }))
                if attempts < APPLY_ATTEMPTS_MAX =>
            {
                planned = plan(cx, table)?;
            }
            // A region that is away learns of the change when it returns.
            Err(CliError::Refused(problem)) if problem.is_applied_locally() => {
                print_note(&format!("{}: {problem}", table.name));
                return Ok(planned);
            }
            answer => return answer.map(|_| planned),
        }
    }
}

fn print(
    cx: &mut CommandContext<'_>,
    name: &str,
    plan: &TablePlan,
    arguments: &Apply,
) -> Result<(), CliError> {
    let result = match plan.step {
        TableStep::Create => "created",
        TableStep::Alter { .. } => "altered",
        TableStep::Nothing => "unchanged",
    };
    if cx.printer.format == OutputFormat::Json {
        let line = json!({
            "name": name, "result": result, "dry_run": arguments.dry_run, "differences": plan.differences,
        });
        cx.printer.line(&line.to_string())?;
    } else {
        let mood = if arguments.dry_run { "would be " } else { "" };
        cx.printer.line(&format!("{name} {mood}{result}"))?;
        for difference in &plan.differences {
            cx.printer.line(&format!("  {}", plain(&describe(difference))))?;
        }
    }
    Ok(cx.printer.flush()?)
}

fn describe(difference: &DifferenceBody) -> String {
    let DifferenceBody { member, name, current, requested, action, detail, .. } = difference;
    let part = match name {
        Some(name) if member == "fields" => format!("field {name}"),
        Some(name) => format!("index {name}"),
        None => member.clone(),
    };
    match action.as_str() {
        "patch" if name.is_some() => format!("add {part}"),
        "patch" => format!("set {part} to {requested}"),
        "keep" if name.is_some() => format!("keep {part}, which the file lacks"),
        "keep" => format!("keep {part} at {current}, not {requested}"),
        _ => format!("not safe: {detail}"),
    }
}
