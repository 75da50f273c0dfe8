//! `tombolo failover`: shows or moves the home of a leader-follower table.

use serde::{Deserialize, Deserializer};
use serde_json::json;
use serde_json::value::RawValue;

use super::CommandContext;
use crate::cli::{Failover, Format};
use crate::client::{Address, Resource, RestCall};
use crate::failure::CliError;
use crate::output::{Grid, brief, plain};

#[derive(Debug, Deserialize)]
struct Reign {
    table: String,
    home: String,
    epoch: u64,
    state: String,
    deposed: Vec<String>,
    dry_run: bool,
    stranded: Vec<Stranded>,
    stranded_complete: bool,
    note: Option<String>,
}

#[derive(Debug, Deserialize)]
struct Stranded {
    key: String,
    written_in: String,
    written_at: String,
    #[serde(default, deserialize_with = "including_null")]
    value: Option<Box<RawValue>>,
}

fn including_null<'de, D: Deserializer<'de>>(value: D) -> Result<Option<Box<RawValue>>, D::Error> {
    Box::deserialize(value).map(Some)
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Failover) -> Result<(), CliError> {
    let Failover { table, to, dry_run, unplanned, force } = arguments;
    let admin = cx.options.admin();
    let resource = Resource::at("/v1/tables").segment(table).segment("home");
    let call = match to {
        None => RestCall::new("GET", &admin, resource),
        Some(region) => {
            let kind = if *unplanned || *force { "unplanned" } else { "planned" };
            let body = json!({"region": region, "kind": kind, "dry_run": dry_run, "force": force});
            RestCall::new("POST", &admin, resource).json(body.to_string())
        }
    };
    let reply = cx.client.send(call).map_err(|failure| advise(failure, arguments, &admin))?;
    if cx.printer.format == Format::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    Ok(reply.read::<Reign>()?.write(cx.printer.out())?)
}

/// Adds the operator's next step to a failure, if there is one.
fn advise(failure: CliError, arguments: &Failover, admin: &Address) -> CliError {
    let Failover { table, to, unplanned, force, .. } = arguments;
    let advice = match (&failure, to) {
        (CliError::Unreachable { .. }, _) => {
            "If that region is down, ask another one with --url or --admin-url.".to_owned()
        }
        (CliError::Refused(problem), Some(to)) if !force => {
            let command = format!("tombolo failover {table} --to {to} --admin-url {admin}");
            match problem.code() {
                Some("home_unavailable") if !unplanned => format!(
                    "A planned switchover needs the present home. If it is down, fail over without it \
                     (add --dry-run to look first):\n  {command} --unplanned"
                ),
                Some("quorum_unavailable") if *unplanned => format!(
                    "To serve with the regions that answer, at the risk of stranding acknowledged \
                     writes:\n  {command} --force"
                ),
                _ => return failure,
            }
        }
        _ => return failure,
    };
    CliError::Advised { failure: Box::new(failure), advice }
}

impl Reign {
    fn write(self, out: &mut impl std::io::Write) -> std::io::Result<()> {
        if self.dry_run {
            writeln!(out, "dry run: nothing was changed")?;
        }
        let deposed = if self.deposed.is_empty() { "-".to_owned() } else { self.deposed.join(",") };
        let known = if self.stranded_complete { "" } else { " known" };
        let stranded = format!("{}{known}", self.stranded.len());
        let cells = [self.table, self.home, self.epoch.to_string(), self.state, deposed, stranded];
        let mut grid = Grid::new(["TABLE", "HOME", "EPOCH", "STATE", "DEPOSED", "STRANDED"]);
        grid.row(cells.map(|cell| plain(&cell)));
        grid.write(out)?;
        if !self.stranded.is_empty() {
            let mut grid = Grid::new(["STRANDED KEY", "WRITTEN AT", "WRITTEN IN", "VALUE"]);
            for Stranded { key, written_in, written_at, value } in self.stranded {
                let value = value.map_or_else(|| "-".to_owned(), |value| brief(value.get()));
                grid.row([plain(&key), plain(&written_at), plain(&written_in), value]);
            }
            writeln!(out)?;
            grid.write(out)?;
        }
        self.note.map_or(Ok(()), |note| writeln!(out, "note: {}", plain(&note)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stranded_writes_are_listed_and_an_incomplete_list_says_so() {
        let answer = r#"{"table":"t","home":"b","epoch":2,"state":"serving","deposed":["a"],
            "dry_run":true,"stranded_complete":false,"note":"a is away","stranded":[
            {"key":"x\n","written_in":"a","written_at":"noon","value":null},
            {"key":"y","written_in":"a","written_at":"noon"}]}"#;
        let mut out = Vec::new();
        serde_json::from_str::<Reign>(answer).unwrap().write(&mut out).unwrap();
        let expected = [
            "dry run: nothing was changed",
            "TABLE  HOME  EPOCH  STATE    DEPOSED  STRANDED",
            "t      b     2      serving  a        2 known",
            "",
            "STRANDED KEY  WRITTEN AT  WRITTEN IN  VALUE",
            "x\\u{a}        noon        a           null",
            "y             noon        a           -",
            "note: a is away",
        ];
        assert_eq!(str::from_utf8(&out).unwrap().lines().collect::<Vec<_>>(), expected);
    }
}
