//! `tombolo failover`: shows or moves the home of a leader-follower table, or moves all tables of a home.

mod advice;
mod back;
mod from;
mod restore;

use std::collections::BTreeSet;

use serde_json::json;
use tombolo_bodies::homes::{HomeBody, StrandedWriteBody};

use self::from::MoveFrom;
use super::{CommandContext, all_spaces};
use crate::cli::{Failover, OutputFormat};
use crate::client::{RestCall, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, brief, plain};

const MERGED_WRITES: &str =
    "a write that merges can lose to a newer one; `tombolo conflicts` then lists it";

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Failover) -> Result<(), CliError> {
    let Failover { table, from, to, back, dry_run, force, restore, .. } = arguments;
    if *back {
        let moved = back::run(cx, arguments);
        return moved.map_err(|failure| advice::add(cx, arguments, None, failure));
    }
    if let Some(from) = from {
        return all_spaces::run(cx, &MoveFrom { from, arguments });
    }
    let admin = cx.options.admin();
    let home = RestTarget::table(table.as_deref().unwrap_or_default()).segment("home");
    let call = match to {
        None => RestCall::new("GET", &admin, home),
        Some(to) => {
            let kind = kind(arguments);
            let body = json!({"region": to, "kind": kind, "dry_run": dry_run, "force": force});
            RestCall::new("POST", &admin, home).json(body.to_string())
        }
    };
    let reply =
        cx.client.send(call).map_err(|failure| advice::add(cx, arguments, None, failure))?;
    if let Some(change) = restore {
        return restore::run(cx, reply.read()?, change);
    }
    if cx.printer.format == OutputFormat::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    Ok(write(&[reply.read()?], *dry_run, cx.printer.out())?)
}

fn kind(arguments: &Failover) -> &'static str {
    if arguments.unplanned || arguments.force { "unplanned" } else { "planned" }
}

fn write(reigns: &[HomeBody], dry_run: bool, out: &mut impl std::io::Write) -> std::io::Result<()> {
    if dry_run {
        writeln!(out, "dry run: nothing was changed")?;
    }
    let list = |names: &[String]| if names.is_empty() { "-".to_owned() } else { names.join(",") };
    let mut grid = Grid::new(["TABLE", "HOME", "EPOCH", "STATE", "DEPOSED", "STRANDED"]);
    for it in reigns {
        // A dry run shows the table as it would be.
        let (home, epoch, state, deposed) = match &it.result {
            Some(after) if after.epoch != it.epoch => {
                (&after.home, after.epoch, "serving", &after.deposed)
            }
            _ => (&it.home, it.epoch, &*it.state, &it.deposed),
        };
        let known = if it.stranded_complete { "" } else { " known" };
        let stranded = format!("{}{known}", it.stranded.len());
        grid.row(
            [&*it.table, home, &epoch.to_string(), state, &list(deposed), &stranded].map(plain),
        );
    }
    grid.write(out)?;
    for it in reigns.iter().filter(|it| !it.stranded.is_empty()) {
        let mut grid =
            Grid::new(["STRANDED KEY", "WRITTEN AT", "WRITTEN IN", "VALUE", "EFFECT", "CHANGE"]);
        for StrandedWriteBody {
            key, change, void, method, written_in, written_at, value, ..
        } in &it.stranded
        {
            let value = match (value, method.as_deref()) {
                (Some(value), _) => brief(value.get()),
                (None, Some("DELETE")) => "(deleted)".to_owned(),
                (None, _) => "-".to_owned(),
            };
            let effect = if *void { "void" } else { "merges" }.to_owned();
            grid.row([
                plain(key),
                plain(written_at),
                plain(written_in),
                value,
                effect,
                plain(change),
            ]);
        }
        writeln!(out)?;
        if reigns.len() > 1 {
            writeln!(out, "{}:", plain(&it.table))?;
        }
        grid.write(out)?;
    }
    let mut notes = BTreeSet::new();
    for it in reigns {
        let refusal = it.result.as_ref().and_then(|after| after.refusal.as_ref());
        notes
            .extend(refusal.map(|refusal| format!("this region would refuse the move: {refusal}")));
        notes.extend(it.outage());
        let together =
            |group| format!("group {group} moves together: {}", it.group_tables.join(", "));
        notes.extend(it.group.as_ref().map(together));
        notes.extend(it.note.clone());
        if !dry_run && it.stranded.iter().any(|write| !write.void) {
            notes.insert(MERGED_WRITES.to_owned());
        }
    }
    notes.iter().try_for_each(|note| writeln!(out, "note: {}", plain(note)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stranded_writes_are_listed_and_an_incomplete_list_says_so() {
        let answer = r#"{"table":"t","home":"a","epoch":1,"state":"serving","deposed":[],
            "result":{"home":"b","epoch":2,"deposed":["a"],"refusal":null},
            "dry_run":true,"stranded_complete":false,"note":"a is away","stranded":[
            {"key":"x\n","change":"a:1","void":true,"method":"PUT","written_in":"a","written_at":"noon","value":null},
            {"key":"y","change":"a:2","written_in":"a","written_at":"noon"}]}"#;
        let mut out = Vec::new();
        write(&[serde_json::from_str(answer).unwrap()], true, &mut out).unwrap();
        let expected = [
            "dry run: nothing was changed",
            "TABLE  HOME  EPOCH  STATE    DEPOSED  STRANDED",
            "t      b     2      serving  a        2 known",
            "",
            "STRANDED KEY  WRITTEN AT  WRITTEN IN  VALUE  EFFECT  CHANGE",
            "x\\u{a}        noon        a           null   void    a:1",
            "y             noon        a           -      merges  a:2",
            "note: a is away",
        ];
        assert_eq!(str::from_utf8(&out).unwrap().lines().collect::<Vec<_>>(), expected);

        out.clear();
        write(&[serde_json::from_str(answer).unwrap()], false, &mut out).unwrap();
        assert!(str::from_utf8(&out).unwrap().ends_with("`tombolo conflicts` then lists it\n"));
    }
}
