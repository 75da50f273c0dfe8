//! `tombolo failover --back` makes a planned move of each table that is away from its declared home.
//!
//! A table or a space that fails does not stop the others. The command prints a line for each, and can be repeated.
//! After a call that the asked region has left unanswered, it makes no other, because each could wait for minutes.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tombolo_bodies::homes::HomeBody;
use tombolo_bodies::spaces::SpacesBody;
use tombolo_bodies::tables::{TableBody, TablesBody};
use tombolo_replication::space::SpaceName;

use crate::cli::{Failover, OutputFormat};
use crate::client::{RestCall, RestTarget};
use crate::commands::CommandContext;
use crate::failure::CliError;
use crate::output::plain;

/// A table with its two homes.
struct HomedTable {
    name: String,
    group: Option<String>,
    home: String,
    declared: String,
}

#[derive(Clone)]
enum MoveOutcome {
    AtHome,
    Moved,
    WouldMove,
    Failed { cause: String, code: u8 },
}

/// The moves in one space.
struct SpaceMoves {
    space: SpaceName,
    is_dry_run: bool,
    /// One call moves a whole group.
    by_group: BTreeMap<String, MoveOutcome>,
    /// The failures for a missing or lagging region, by acting and declared home. Each takes seconds, so none is repeated.
    by_homes: BTreeMap<[String; 2], MoveOutcome>,
    /// The outcome of all further moves, once a call got no answer.
    unanswered: Option<MoveOutcome>,
}

impl MoveOutcome {
    /// Returns the outcome of the calls that are left out after `failure`, if that says that no answer came.
    fn after(failure: &CliError) -> Option<Self> {
        let cause = "not tried, because an earlier call got no answer".to_owned();
        let is_unanswered = matches!(failure, CliError::Unanswered { .. });
        is_unanswered.then(|| Self::Failed { cause, code: failure.code() })
    }
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Failover) -> Result<(), CliError> {
    let mut codes = Vec::new();
    let mut unanswered = None;
    for space in spaces(cx)? {
        if let Some(MoveOutcome::Failed { cause, .. }) = &unanswered {
            print_unlisted(cx, space, cause)?;
            continue;
        }
        let tables = match homed_tables(cx, space) {
            Ok(tables) => select(tables, arguments.table.as_deref()),
            Err(failure) => {
                print_unlisted(cx, space, &failure.to_string())?;
                unanswered = MoveOutcome::after(&failure);
                codes.push(failure.code());
                continue;
            }
        };
        let mut moves = SpaceMoves {
            space,
            is_dry_run: arguments.dry_run,
            by_group: BTreeMap::new(),
            by_homes: BTreeMap::new(),
            unanswered: None,
        };
        for table in &tables {
            let outcome = moves.move_back(cx, table);
            let (line, text) = describe(table, &outcome);
            print(cx, space, line, &text)?;
            codes.push(if let MoveOutcome::Failed { code, .. } = outcome { code } else { 0 });
        }
        unanswered = moves.unanswered;
    }
    match (codes.into_iter().max(), &arguments.table) {
        (Some(code @ 1..), _) => Err(CliError::NotMovedBack { code }),
        (None, Some(table)) => {
            // The region's refusal says whether the table is missing, or has no home.
            let home = RestTarget::table(table).segment("home");
            cx.client.send(RestCall::new("GET", &cx.options.admin(), home)).map(drop)
        }
        (None, None) if cx.printer.format == OutputFormat::Table => {
            Ok(cx.printer.line("no table is away from its declared home")?)
        }
        _ => Ok(()),
    }
}

fn spaces(cx: &CommandContext<'_>) -> Result<Vec<SpaceName>, CliError> {
    if let Some(space) = cx.options.space {
        return Ok(vec![space]);
    }
    let admin = cx.options.admin();
    let listed = match cx.client.send(RestCall::new("GET", &admin, RestTarget::at("/v1/spaces"))) {
        Err(CliError::Refused(problem)) if problem.is_of_older_release() => {
            return Err(CliError::NoDeclaredHomes);
        }
        reply => reply?.read::<SpacesBody>()?.spaces,
    };
    let live = listed.iter().filter(|space| !space.is_dropped());
    Ok(live.filter_map(|space| space.name.parse().ok()).collect())
}

/// Reads at a quorum, because a region that has just restarted may not know yet that its tables have moved.
fn homed_tables(cx: &CommandContext<'_>, space: SpaceName) -> Result<Vec<HomedTable>, CliError> {
    let target = RestTarget::at("/v1/tables").with("consistency", "quorum");
    let reply =
        cx.client.send(RestCall::new("GET", &cx.options.admin(), target).in_space(space))?;
    let homed = |table: &TableBody| {
        let home = table.home()?.to_owned();
        let name = table.name.clone();
        let group = table.group().map(str::to_owned);
        let declared = table.declared_home.clone().ok_or(CliError::NoDeclaredHomes);
        Some(declared.map(|declared| HomedTable { name, group, home, declared }))
    };
    reply.read::<TablesBody>()?.tables.iter().filter_map(homed).collect()
}

/// Keeps the table `name` with its group, or else all tables that are away.
fn select(mut tables: Vec<HomedTable>, name: Option<&str>) -> Vec<HomedTable> {
    if let Some(name) = name {
        let group = tables.iter().find(|it| it.name == name).and_then(|it| it.group.clone());
        tables.retain(|it| it.name == name || group.is_some() && it.group == group);
    } else {
        tables.retain(|it| it.home != it.declared);
    }
    tables
}

impl SpaceMoves {
    fn move_back(&mut self, cx: &CommandContext<'_>, table: &HomedTable) -> MoveOutcome {
        if table.home == table.declared {
            return MoveOutcome::AtHome;
        }
        let homes = [table.home.clone(), table.declared.clone()];
        let of_group = table.group.as_ref().and_then(|group| self.by_group.get(group));
        if let Some(known) = of_group.or(self.by_homes.get(&homes)).or(self.unanswered.as_ref()) {
            return known.clone();
        }
        let outcome = match self.send(cx, table) {
            Ok(_) if self.is_dry_run => MoveOutcome::WouldMove,
            Ok(after) if after.home == table.declared => MoveOutcome::Moved,
            Ok(after) => {
                MoveOutcome::Failed { cause: format!("it has moved on to {}", after.home), code: 1 }
            }
            Err(failure) => {
                let failed =
                    MoveOutcome::Failed { cause: failure.to_string(), code: failure.code() };
                let code = if let CliError::Refused(it) = &failure { it.code() } else { None };
                if code == Some("home_unavailable") {
                    self.by_homes.insert(homes, failed.clone());
                } else if code == Some("definition_pending") {
                    let cause = format!("not tried, because the move of {} timed out", table.name);
                    self.by_homes
                        .insert(homes, MoveOutcome::Failed { cause, code: failure.code() });
                }
                self.unanswered = MoveOutcome::after(&failure);
                failed
            }
        };
        self.by_group.extend(table.group.clone().map(|group| (group, outcome.clone())));
        outcome
    }

    fn send(&self, cx: &CommandContext<'_>, table: &HomedTable) -> Result<HomeBody, CliError> {
        let admin = cx.options.admin();
        let body = json!({"region": table.declared, "dry_run": self.is_dry_run});
        let call = RestCall::new("POST", &admin, RestTarget::table(&table.name).segment("home"));
        cx.client.send(call.in_space(self.space).json(body.to_string()))?.read()
    }
}

/// Returns the line for programs, and the one for people.
fn describe(table: &HomedTable, outcome: &MoveOutcome) -> (Value, String) {
    let HomedTable { name, home, declared, .. } = table;
    let mut line = json!({"table": name, "from": home, "to": declared});
    let (result, text) = match outcome {
        MoveOutcome::AtHome => ("at_home", format!("{name} is at its declared home {declared}")),
        MoveOutcome::Moved => ("moved", format!("{name} moved from {home} back to {declared}")),
        MoveOutcome::WouldMove => {
            ("would_move", format!("{name} would move from {home} back to {declared}"))
        }
        MoveOutcome::Failed { cause, .. } => {
            line["error"] = cause.as_str().into();
            ("failed", format!("{name} is not back in {declared}: {cause}"))
        }
    };
    line["result"] = result.into();
    (line, text)
}

fn print_unlisted(
    cx: &mut CommandContext<'_>,
    space: SpaceName,
    cause: &str,
) -> Result<(), CliError> {
    let line = json!({"result": "failed", "error": cause});
    print(cx, space, line, &format!("cannot list the tables: {cause}"))
}

fn print(
    cx: &mut CommandContext<'_>,
    space: SpaceName,
    mut line: Value,
    text: &str,
) -> Result<(), CliError> {
    line["space"] = space.as_str().into();
    cx.printer.line(&match cx.printer.format {
        OutputFormat::Json => line.to_string(),
        OutputFormat::Table if space.is_default() => plain(text),
        OutputFormat::Table => format!("space {space}: {}", plain(text)),
    })?;
    Ok(cx.printer.flush()?)
}
