//! `tombolo members` lists, adds, removes and promotes members.

use std::io::{self, Write as _};

use serde::Deserialize;
use serde_json::json;

use super::CommandContext;
use crate::cli::{Format, MembersArgs, MembersSubcommand};
use crate::client::{Address, Resource, RestCall, RestReply};
use crate::failure::CliError;
use crate::output::{Grid, plain};

#[derive(Debug, Deserialize)]
struct List {
    orderer: String,
    members: Vec<Member>,
    removed: Vec<Removed>,
    /// Earlier releases have none.
    agreement: Option<Agreement>,
}

#[derive(Debug, Deserialize)]
struct Warnings {
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Agreement {
    begun: bool,
    leader: Option<String>,
    voters: Vec<String>,
    witnesses: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Promotion {
    without: Vec<String>,
    agreement: Agreement,
}

/// The displayed fields of a member.
#[derive(Debug, Deserialize)]
struct Member {
    region: String,
    replication: String,
    unconfirmed_by: Vec<String>,
    #[serde(default)]
    joining: bool,
    transfer: Option<Transfer>,
}

#[derive(Debug, Deserialize)]
struct Transfer {
    donor: String,
    phase: String,
    done: u64,
    total: Option<u64>,
    left_ms: Option<u64>,
}

impl Transfer {
    fn describe(&self) -> String {
        let Self { donor, phase, done, total, left_ms } = self;
        let share = match total {
            Some(total) => {
                format!("{}%", done.saturating_mul(100).checked_div(*total).unwrap_or(100))
            }
            None => format!("{done} items"),
        };
        let left = match left_ms.map(|ms| ms.div_ceil(1_000)) {
            Some(seconds @ ..120) => format!(", {seconds} s left"),
            Some(seconds @ ..7_200) => format!(", {} min left", seconds / 60),
            Some(seconds) => format!(", {} h {} min left", seconds / 3_600, seconds / 60 % 60),
            None => String::new(),
        };
        plain(&format!("{phase} from {donor}: {share}{left}"))
    }
}

#[derive(Debug, Deserialize)]
struct Removed {
    region: String,
    unconfirmed_by: Vec<String>,
    behind: Vec<String>,
}

const BEFORE_DELETION: &str = "Before you delete its data, stop it and save the writes that the cluster \
                               lacks: tombolo export-unshipped --data-dir DIR > unshipped.ndjson";

const COLUMNS: [&str; 4] = ["REGION", "STATE", "REPLICATION", "NOT YET CONFIRMED BY"];

impl Member {
    /// Returns true if this member and an earlier one have not yet confirmed each other.
    fn is_being_added(&self, earlier: &[Self]) -> bool {
        let is_earlier = |region: &String| earlier.iter().any(|member| member.region == *region);
        let is_unconfirmed = |member: &Self| member.unconfirmed_by.contains(&self.region);
        self.unconfirmed_by.iter().any(is_earlier) || earlier.iter().any(is_unconfirmed)
    }

    fn row(&self, earlier: &[Self], orderer: &str) -> [String; 4] {
        let state = match (self.is_being_added(earlier), self.region == orderer) {
            (false, _) if self.joining => "joining",
            (false, true) => "leader",
            (false, false) => "member",
            _ => "being added",
        };
        let state = match &self.transfer {
            Some(transfer) => format!("{state} ({})", transfer.describe()),
            None => state.to_owned(),
        };
        let unconfirmed = plain(&self.unconfirmed_by.join(","));
        [plain(&self.region), state, plain(&self.replication), unconfirmed]
    }
}

impl Removed {
    fn row(&self) -> [String; 4] {
        let state = match (self.unconfirmed_by.as_slice(), self.behind.as_slice()) {
            ([], []) => "removed",
            ([], _) => "removed, peers catching up",
            _ => "being removed",
        };
        let unconfirmed = plain(&self.unconfirmed_by.join(","));
        [plain(&self.region), state.to_owned(), "-".to_owned(), unconfirmed]
    }
}

#[derive(Debug, Deserialize)]
struct Links {
    links: Vec<Link>,
}

#[derive(Debug, Deserialize)]
struct Link {
    peer: String,
    state: String,
    last_heard_ms: Option<u64>,
}

/// The longest silence of a healthy peer, which sends several heartbeats a second.
const SILENCE_MS: u64 = 5_000;

/// Returns true unless the link to `region` is paused or has fallen silent. A region that never connected
/// also passes: it has shipped nothing as a member.
fn is_responsive(
    cx: &mut CommandContext<'_>,
    admin: &Address,
    region: &str,
) -> Result<bool, CliError> {
    let reply = cx.client.send(RestCall::new("GET", admin, Resource::at("/v1/links")))?;
    let Links { links } = reply.read()?;
    let is_cut = |link: &Link| {
        link.state == "paused" || link.last_heard_ms.is_some_and(|ago_ms| ago_ms > SILENCE_MS)
    };
    Ok(!links.iter().any(|link| link.peer == region && is_cut(link)))
}

/// Prints the warnings of an answer on standard error.
fn warn(reply: &RestReply) -> Result<(), CliError> {
    let Warnings { warnings } = reply.read()?;
    for warning in warnings {
        writeln!(io::stderr(), "tombolo: {}", plain(&warning)).ok();
    }
    Ok(())
}

fn promote(cx: &mut CommandContext<'_>, admin: &Address) -> Result<(), CliError> {
    let reply = cx.client.send(RestCall::new("POST", admin, Resource::at("/v1/promotion")))?;
    if cx.printer.format == Format::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let Promotion { without, agreement } = reply.read()?;
    let result = if without.is_empty() {
        "a majority is reachable, so no promotion is needed; nothing was changed".to_owned()
    } else {
        format!("formed a new majority without {}", without.join(", "))
    };
    Ok(cx.printer.line(&plain(&format!("{result}; voters: {}", agreement.voters.join(", "))))?)
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &MembersArgs) -> Result<(), CliError> {
    let admin = cx.options.admin();
    let all = Resource::at("/v1/members");
    match arguments.action.as_ref().unwrap_or(&MembersSubcommand::List) {
        MembersSubcommand::List => {
            let reply = cx.client.send(RestCall::new("GET", &admin, all))?;
            warn(&reply)?;
            if cx.printer.format == Format::Json {
                return Ok(cx.printer.line(&reply.body)?);
            }
            let List { orderer, members, removed, agreement } = reply.read()?;
            let (orderer, witnesses) = match agreement {
                Some(it) if it.begun => (it.leader.unwrap_or_default(), it.witnesses),
                _ => (orderer, Vec::new()),
            };
            let witnesses = witnesses.iter().map(|name| [name, "witness", "-", ""].map(plain));
            let mut grid = Grid::new(COLUMNS);
            let rows = members.iter().enumerate();
            let rows = rows.map(|(nth, member)| member.row(&members[..nth], &orderer));
            for row in rows.chain(witnesses).chain(removed.iter().map(Removed::row)) {
                grid.row(row);
            }
            Ok(cx.printer.grid(&mut grid)?)
        }
        MembersSubcommand::Promote => promote(cx, &admin),
        MembersSubcommand::Add { region, replication } => {
            let body = json!({"region": region, "replication": replication}).to_string();
            let reply = cx.client.send(RestCall::new("POST", &admin, all).json(body))?;
            warn(&reply)?;
            match cx.printer.format {
                Format::Json => Ok(cx.printer.line(&reply.body)?),
                Format::Table => Ok(cx.printer.line(&format!("{} is a member", plain(region)))?),
            }
        }
        MembersSubcommand::Remove { region, lost } => {
            let mut member = all.segment(region);
            if *lost {
                member = member.with("lost", "true");
            }
            let is_heard = *lost || is_responsive(cx, &admin, region)?;
            cx.client.send(RestCall::new("DELETE", &admin, member))?;
            warn(&cx.client.send(RestCall::new("GET", &admin, Resource::at("/v1/members")))?)?;
            if !is_heard {
                let warning = "is unreachable, so its unreplicated writes remain only in its data \
                               directory; `tombolo export-unshipped` lists them";
                writeln!(io::stderr(), "tombolo: {} {warning}", plain(region)).ok();
            }
            match cx.printer.format {
                Format::Json => {
                    let removed = json!({"region": region, "removed": true}).to_string();
                    Ok(cx.printer.line(&removed)?)
                }
                Format::Table => {
                    cx.printer.line(&format!("{} is removed", plain(region)))?;
                    Ok(cx.printer.line(BEFORE_DELETION)?)
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_transfer_shows_its_progress_and_the_time_left() {
        let state = |total: Option<u64>, left_ms: Option<u64>| {
            let transfer = json!({"donor": "a", "phase": "copying", "done": 42, "total": total, "left_ms": left_ms});
            let member = json!({"region": "b", "replication": "", "unconfirmed_by": [], "joining": true, "transfer": transfer});
            serde_json::from_value::<Member>(member).unwrap().row(&[], "a")[1].clone()
        };
        assert_eq!(state(None, None), "joining (copying from a: 42 items)");
        assert_eq!(state(Some(100), Some(1_200)), "joining (copying from a: 42%, 2 s left)");
        assert_eq!(state(Some(420), Some(600_000)), "joining (copying from a: 10%, 10 min left)");
        assert_eq!(
            state(Some(840), Some(9_000_000)),
            "joining (copying from a: 5%, 2 h 30 min left)"
        );
    }

    #[test]
    fn the_region_that_is_being_added_is_shown_as_such_and_no_other() {
        let member = |region: &str, unconfirmed_by: &[&str]| Member {
            region: region.to_owned(),
            replication: String::new(),
            joining: false,
            transfer: None,
            unconfirmed_by: unconfirmed_by.iter().map(ToString::to_string).collect(),
        };
        // The new member is unreachable, or another member has not confirmed it.
        for members in [
            [member("a", &[]), member("b", &["c"]), member("c", &[])],
            [member("a", &[]), member("b", &[]), member("c", &["b"])],
        ] {
            let rows = members.iter().enumerate();
            let states = rows.map(|(nth, member)| member.row(&members[..nth], "a")[1].clone());
            assert_eq!(states.collect::<Vec<_>>(), ["leader", "member", "being added"]);
        }
    }
}
