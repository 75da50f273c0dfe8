//! `tombolo status` gives the verdict on a cluster, then its regions, then what fails and what to do.
//!
//! It is for people, and exits with 0 whenever it gets the reports. The doctor is the check for scripts.

mod alarm;

use std::io::{self, Write};

use serde_json::{Value, json};
use tombolo_bodies::region::RegionBody;
use tombolo_findings::{
    ClusterStatus, Finding, LinkFigures, RegionReport, RegionState, Severity, Survey, Verdict,
    by_cause, format,
};

use self::alarm::AlarmWriter;
use super::gathering::AskedRegion;
use super::{CommandContext, doctor};
use crate::cli::OutputFormat;
use crate::failure::CliError;
use crate::output::{Grid, plain};

pub(super) fn run(cx: &mut CommandContext<'_>) -> Result<(), CliError> {
    let asked = AskedRegion::new(cx);
    let space = cx.options.space;
    let (mut status, tables) =
        asked.gather(space.unwrap_or_default(), None).map_err(doctor::with_advice)?;
    sort_peers(&mut status);
    let others = if space.is_none() { asked.gather_others(&status, None) } else { Vec::new() };
    let admin = asked.admin.to_string();
    let Survey { alarms, risks } = Survey::new(&status, &tables, &others);
    let verdict = Verdict::new(&status, &tables, &others, &alarms);
    if cx.printer.format == OutputFormat::Json {
        let regions = status.reports.iter().map(|report| region_to_json(&status, report));
        let report = json!({
            "verdict": verdict.health.name().to_lowercase(),
            "regions": regions.collect::<Vec<_>>(),
            "findings": alarms.iter().chain(&risks).map(doctor::to_json).collect::<Vec<_>>(),
        });
        return Ok(cx.printer.line(&report.to_string())?);
    }

    let writer = AlarmWriter::new(cx.options, &admin);
    let console = match cx.options.space() {
        Some(space) => format!("{admin}/spaces/{space}/console"),
        None => format!("{admin}/console"),
    };
    let out = cx.printer.out();
    writeln!(out, "{verdict}\n")?;
    write_regions(&status, out)?;
    for alarm in by_cause(alarms) {
        writeln!(out)?;
        writer.write(&alarm, out)?;
    }
    writeln!(out)?;
    write_risks(&risks, out)?;
    let cluster = status.reports.first().and_then(|own| own.setting("cluster.id"));
    // In a space, the setting ends in "+" and the space's id.
    let cluster = cluster.and_then(|id| id.split('+').next());
    let cluster = cluster.map(|id| format!("Cluster {}. ", plain(id))).unwrap_or_default();
    Ok(writeln!(out, "{cluster}Console: {console}")?)
}

/// Puts the peers in the order of the membership, so that a region keeps its row when it goes down.
fn sort_peers(status: &mut ClusterStatus) {
    if let [own, peers @ ..] = &mut status.reports[..]
        && let Some(region) = &own.region
    {
        peers.sort_by_key(|peer| region.members.iter().position(|name| *name == peer.name));
    }
}

fn write_regions(status: &ClusterStatus, out: &mut impl Write) -> io::Result<()> {
    let mut grid =
        Grid::new(["REGION", "STATE", "ROUND TRIP", "WAITING", "DISK", "BACKUP", "VERSION"]);
    for report in &status.reports {
        let link = status.link(&status.own, &report.name);
        let here = if report.name == status.own { " (here)" } else { "" };
        let waiting = |changes| match changes {
            0 => "0".to_owned(),
            _ => format::counted(changes, "change"),
        };
        let backup = |region: &RegionBody| match region.backup_age() {
            Some(age) => format!("{} ago", format::period(age)),
            None => "none".to_owned(),
        };
        let cells = [
            Some(format!("{}{here}", report.name)),
            Some(RegionState::of(status, report).to_string()),
            link.filter(|link| link.is_connected() && link.rtt_ms.is_some())
                .map(LinkFigures::round_trip),
            link.map(|link| waiting(link.outbound_pending_changes)),
            report.disk_percent().map(|percent| format!("{percent}%")),
            report.current().map(backup),
            report.current().map(|region| region.version.clone()),
        ];
        grid.row(cells.map(|cell| plain(cell.as_deref().unwrap_or("-"))));
    }
    grid.write(out)
}

fn write_risks(risks: &[Finding], out: &mut impl Write) -> io::Result<()> {
    let notices = risks.iter().filter(|risk| risk.severity == Severity::Notice).count();
    match risks.len() - notices {
        0 => {}
        1 => writeln!(out, "1 risk would hurt in an outage; `tombolo doctor` names it.")?,
        risks => {
            writeln!(out, "{risks} risks would hurt in an outage; `tombolo doctor` lists them.")?;
        }
    }
    match notices {
        0 => Ok(()),
        1 => writeln!(out, "1 table is away from its declared home; `tombolo doctor` names it."),
        _ => writeln!(
            out,
            "{notices} tables are away from their declared homes; `tombolo doctor` lists them."
        ),
    }
}

fn region_to_json(status: &ClusterStatus, report: &RegionReport) -> Value {
    let link = status.link(&status.own, &report.name);
    let region = report.current();
    json!({
        "region": report.name,
        "state": RegionState::of(status, report).name().replace(' ', "_"),
        "since": link.map(|link| &link.since),
        "rtt_ms": link.filter(|link| link.is_connected()).and_then(|link| link.rtt_ms),
        "waiting_changes": link.map(|link| link.outbound_pending_changes),
        "disk_percent": report.disk_percent(),
        "last_backup_at": region.and_then(|region| region.last_backup_at.as_ref()),
        "version": region.map(|region| &region.version),
    })
}
