//! `tombolo doctor` examines a running cluster or a stopped region, and prints its findings.
//!
//! The checks of a cluster are plain functions of the regions' reports. Nothing here changes anything.

mod agreement;
mod differences;
mod finding;
mod links;
mod machine;
mod nodes;
mod report;
mod stopped;
mod survival;
#[cfg(test)]
mod tests;

use serde_json::json;

use self::finding::{Finding, Severity, counted};
use self::report::{Cluster, Table, Tables};
use super::CommandContext;
use crate::cli::{Doctor, Format};
use crate::client::{Resource, RestCall};
use crate::failure::CliError;
use crate::output::plain;

/// The subject of an examination in words, and its findings.
struct Examination {
    subject: String,
    findings: Vec<Finding>,
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Doctor) -> Result<(), CliError> {
    let Examination { subject, mut findings } = match (&arguments.config, &arguments.data_dir) {
        (Some(config), data_dir) => stopped::examine_region(config, data_dir.as_deref())?,
        (None, Some(data_dir)) => stopped::examine_directory(data_dir, None)?,
        (None, None) => examine_running(cx).map_err(with_advice)?,
    };
    findings.sort_by_key(|finding| (finding.severity, finding.check));
    if cx.printer.format == Format::Json {
        cx.printer.line(&json!({"examined": subject, "findings": findings}).to_string())?;
    } else {
        for Finding { severity, check, problem, remedy } in &findings {
            let (severity, problem, remedy) = (severity.name(), plain(problem), plain(remedy));
            cx.printer.line(&format!("{severity} ({check}): {problem}\n  {remedy}\n"))?;
        }
        let verdict = if findings.is_empty() { ": nothing is wrong" } else { "" };
        cx.printer.line(&format!("examined {}{verdict}", plain(&subject)))?;
    }
    let errors = findings.iter().filter(|it| it.severity == Severity::Error).count();
    let (errors, warnings) =
        (counted(errors, "error"), counted(findings.len() - errors, "warning"));
    if findings.is_empty() { Ok(()) } else { Err(CliError::Unhealthy { errors, warnings }) }
}

fn examine_running(cx: &CommandContext<'_>) -> Result<Examination, CliError> {
    let admin = cx.options.admin();
    let get = |path| cx.client.send(RestCall::new("GET", &admin, Resource::at(path)));
    let cluster = get("/v1/cluster")?.read()?;
    let tables = match get("/v1/tables") {
        // The region's own report has a finding for this.
        Err(CliError::Refused(problem)) if problem.code() == Some("catching_up") => Vec::new(),
        reply => reply?.read::<Tables>()?.tables,
    };
    Ok(examine_cluster(&cluster, &tables))
}

fn examine_cluster(cluster: &Cluster, tables: &[Table]) -> Examination {
    let findings = [
        links::reachability(cluster),
        links::replication(cluster),
        links::clocks(cluster),
        agreement::check(cluster),
        cluster.regions.iter().flat_map(machine::check).collect(),
        cluster.regions.iter().flat_map(nodes::check).collect(),
        machine::backups(cluster),
        differences::versions(cluster),
        differences::settings(cluster),
        survival::check(cluster, tables),
    ];
    let backup = match machine::newest_backup_age(cluster) {
        Some(age) => format!("the newest backup is {} old", finding::duration(age)),
        None => "no backup yet".to_owned(),
    };
    let (regions, tables) =
        (counted(cluster.regions.len(), "region"), counted(tables.len(), "table"));
    let notes: Vec<_> =
        [backup].into_iter().chain(cluster.regions.iter().filter_map(nodes::summary)).collect();
    Examination {
        subject: format!("{regions} and {tables} ({})", notes.join("; ")),
        findings: findings.concat(),
    }
}

fn with_advice(failure: CliError) -> CliError {
    let advice = match &failure {
        CliError::Refused(problem) if problem.status == 404 => {
            "Ask the admin listener of a region that holds data and runs 0.3.0 or later."
        }
        CliError::Unreachable { .. } | CliError::Handshake { .. } => {
            "Ask another region with --url, or run `tombolo doctor --config FILE` on this region's machine."
        }
        _ => return failure,
    };
    CliError::Advised { failure: Box::new(failure), advice: advice.to_owned() }
}
