//! `tombolo doctor` examines a running cluster or a stopped region, and prints its findings.
//!
//! The rules are those of [`tombolo_findings`], which the console shows too. Only the checks that need a stopped
//! region's machine are here. Nothing here changes anything.

mod stopped;

use serde_json::{Value, json};
use tombolo_bodies::tables::{TableBody, TablesBody};
use tombolo_findings::format::{counted, period};
use tombolo_findings::{ClusterStatus, Finding, alarms, risks};

use super::CommandContext;
use crate::cli::{Doctor, OutputFormat};
use crate::client::{RestCall, RestTarget};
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
    if cx.printer.format == OutputFormat::Json {
        let findings: Vec<_> = findings.iter().map(to_json).collect();
        cx.printer.line(&json!({"examined": subject, "findings": findings}).to_string())?;
    } else {
        for finding in &findings {
            let Finding { severity, check, problem, .. } = finding;
            let heading = format!("{} ({check}): {}", severity.name(), plain(problem));
            cx.printer.line(&format!("{heading}\n  {}\n", plain(&finding.remedy())))?;
        }
        let verdict = if findings.is_empty() { ": nothing is wrong" } else { "" };
        cx.printer.line(&format!("examined {}{verdict}", plain(&subject)))?;
    }
    if findings.is_empty() {
        return Ok(());
    }
    let errors = findings.iter().filter(|finding| finding.is_error()).count();
    Err(CliError::Unhealthy {
        errors: counted(errors as u64, "error"),
        warnings: counted((findings.len() - errors) as u64, "warning"),
    })
}

fn to_json(finding: &Finding) -> Value {
    json!({
        "severity": finding.severity.name(),
        "check": finding.check,
        "problem": finding.problem,
        "remedy": finding.remedy(),
    })
}

fn examine_running(cx: &CommandContext<'_>) -> Result<Examination, CliError> {
    let admin = cx.options.admin();
    let get = |path| cx.client.send(RestCall::new("GET", &admin, RestTarget::at(path)));
    let admin_url = admin.or_https_if(cx.options.ca.is_some()).to_string();
    let status = ClusterStatus::gathered(get("/v1/cluster")?.read()?, admin_url);
    let tables = match get("/v1/tables") {
        // The region's own report has a finding for this.
        Err(CliError::Refused(problem)) if problem.code() == Some("catching_up") => Vec::new(),
        reply => reply?.read::<TablesBody>()?.tables,
    };
    let mut findings = alarms(&status, &tables);
    findings.extend(risks(&status, &tables));
    Ok(Examination { subject: subject(&status, &tables), findings })
}

fn subject(status: &ClusterStatus, tables: &[TableBody]) -> String {
    let backup = match status.current().filter_map(|(_, region)| region.backup_age()).min() {
        Some(age) => format!("the newest backup is {} old", period(age)),
        None => "no backup yet".to_owned(),
    };
    let mut remarks = vec![backup];
    for (report, region) in status.current() {
        if let nodes @ [holder, ..] = region.database_nodes() {
            let nodes = counted(nodes.len() as u64, "node");
            remarks
                .push(format!("{} has {nodes}, and {} holds its lease", report.name, holder.name));
        }
    }
    let regions = counted(status.current().count() as u64, "region");
    format!("{regions} and {} ({})", counted(tables.len() as u64, "table"), remarks.join("; "))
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
