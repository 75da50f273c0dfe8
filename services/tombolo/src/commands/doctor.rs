//! `tombolo doctor` examines a running cluster or a stopped region, and prints its findings.
//!
//! The rules are those of [`tombolo_findings`], which the console shows too. Only the checks that need a stopped
//! region's machine are here. Nothing here changes anything.

#[cfg(test)]
mod page_tests;
mod running;
mod stopped;
mod stored_copies;

use serde_json::{Value, json};
use tombolo_findings::format::{counted, list};
use tombolo_findings::{Finding, Severity};

use super::CommandContext;
use crate::cli::{Doctor, OutputFormat};
use crate::failure::CliError;
use crate::output::plain;

/// The subject of an examination in words, and its findings.
struct Examination {
    subject: String,
    /// The examined spaces beside `default`.
    spaces: Vec<String>,
    findings: Vec<Finding>,
}

impl Examination {
    fn new(subject: String, findings: Vec<Finding>) -> Self {
        Self { subject, spaces: Vec::new(), findings }
    }
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Doctor) -> Result<(), CliError> {
    let Examination { subject, spaces, mut findings } =
        match (&arguments.config, &arguments.data_dir) {
            (Some(config), data_dir) => stopped::examine_region(config, data_dir.as_deref())?,
            (None, Some(data_dir)) => {
                let mut whole = stopped::examine_directory(data_dir, None)?;
                stored_copies::examine(data_dir, None, &mut whole)?;
                whole
            }
            (None, None) => running::examine(cx).map_err(with_advice)?,
        };
    let subject = match (cx.options.space.map(|space| space.to_string()), &spaces[..]) {
        (Some(space), _) => {
            findings.retain(|finding| finding.concerns(&space));
            if findings.is_empty() && cx.options.space().is_some() && !spaces.contains(&space) {
                let detail =
                    format!("found no copy of the space {space} to examine; try without --space");
                return Err(CliError::Usage { detail });
            }
            format!("the space {space}")
        }
        (None, []) => subject,
        (None, [only]) => format!("{subject}, and the space {only}"),
        (None, several) => format!("{subject}, and the spaces {}", list(several)),
    };
    findings.sort_by_key(|finding| (finding.severity, finding.check.name()));
    let count = |severity| findings.iter().filter(|it| it.severity == severity).count() as u64;
    let errors = count(Severity::Error);
    let warnings = count(Severity::Warning);
    let is_healthy = errors + warnings == 0;
    if cx.printer.format == OutputFormat::Json {
        let findings: Vec<_> = findings.iter().map(to_json).collect();
        cx.printer.line(&json!({"examined": subject, "findings": findings}).to_string())?;
    } else {
        for finding in &findings {
            let Finding { severity, check, problem, .. } = finding;
            let heading = format!("{} ({}): {}", severity.name(), check.name(), plain(problem));
            cx.printer.line(&format!("{heading}\n  {}\n", plain(&finding.remedy())))?;
        }
        let verdict = if is_healthy { ": nothing is wrong" } else { "" };
        cx.printer.line(&format!("examined {}{verdict}", plain(&subject)))?;
    }
    if is_healthy {
        return Ok(());
    }
    Err(CliError::Unhealthy {
        errors: counted(errors, "error"),
        warnings: counted(warnings, "warning"),
    })
}

pub(super) fn to_json(finding: &Finding) -> Value {
    json!({
        "severity": finding.severity.name(),
        "check": finding.check.name(),
        "spaces": finding.spaces,
        "problem": finding.problem,
        "remedy": finding.remedy(),
    })
}

pub(super) fn with_advice(failure: CliError) -> CliError {
    let advice = match &failure {
        CliError::Refused(problem)
            if problem.status == 404 && problem.code() != Some("no_such_space") =>
        {
            "Ask the admin listener of a region that holds data and runs 0.3.0 or later; --space needs 0.4.0."
        }
        CliError::Unreachable { .. } | CliError::Handshake { .. } => {
            "Ask another region with --url, or run `tombolo doctor --config FILE` on this region's machine."
        }
        _ => return failure,
    };
    CliError::Advised { failure: Box::new(failure), advice: advice.to_owned() }
}
