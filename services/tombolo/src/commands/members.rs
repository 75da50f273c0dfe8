//! `tombolo members` lists, adds, removes and promotes members.

use serde_json::json;
use tombolo_bodies::links::{LinkBody, LinksBody};
use tombolo_bodies::members::{
    LossBody, MemberBody, MembersBody, PromotionBody, RemovedMemberBody, TransferBody,
};

use super::CommandContext;
use crate::cli::{MembersArgs, MembersSubcommand, OutputFormat};
use crate::client::{Address, RestCall, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, plain, print_note};

fn progress(transfer: &TransferBody) -> String {
    let TransferBody { donor, phase, done, total, left_ms } = transfer;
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

const BEFORE_DELETION: &str = "Before you delete its data, stop it and save the writes that the cluster \
                               lacks: tombolo export-unshipped --data-dir DIR > unshipped.ndjson";

const BEFORE_ERASURE: &str = "It erases its copy once `tombolo spaces alter` has left it out, and first \
                              saves the writes that the space lacks";

const COLUMNS: [&str; 4] = ["REGION", "STATE", "REPLICATION", "NOT YET CONFIRMED BY"];

/// Returns true if `member` and an earlier one have not yet confirmed each other.
fn is_being_added(member: &MemberBody, earlier: &[MemberBody]) -> bool {
    let is_earlier = |region: &String| earlier.iter().any(|other| other.region == *region);
    let is_unconfirmed = |other: &MemberBody| other.unconfirmed_by.contains(&member.region);
    member.unconfirmed_by.iter().any(is_earlier) || earlier.iter().any(is_unconfirmed)
}

fn member_row(member: &MemberBody, earlier: &[MemberBody], orderer: &str) -> [String; 4] {
    let state = match (is_being_added(member, earlier), member.region == orderer) {
        (false, _) if member.joining => "joining",
        (false, true) => "leader",
        (false, false) => "member",
        _ => "being added",
    };
    let state = match &member.transfer {
        Some(transfer) => format!("{state} ({})", progress(transfer)),
        None => state.to_owned(),
    };
    let unconfirmed = plain(&member.unconfirmed_by.join(","));
    [plain(&member.region), state, plain(&member.replication), unconfirmed]
}

fn removed_row(removed: &RemovedMemberBody) -> [String; 4] {
    let state = match (removed.unconfirmed_by.as_slice(), removed.behind.as_slice()) {
        ([], []) => "removed",
        ([], _) => "removed, peers catching up",
        _ => "being removed",
    };
    let unconfirmed = plain(&removed.unconfirmed_by.join(","));
    [plain(&removed.region), state.to_owned(), "-".to_owned(), unconfirmed]
}

fn print_losses(cx: &mut CommandContext<'_>, losses: &[LossBody]) -> Result<(), CliError> {
    if losses.is_empty() {
        return Ok(());
    }
    let mut grid = Grid::new(["REGION", "CAUSE", "NOTICED AT", "LAST KNOWN CHANGES"]);
    for LossBody { region, cause, at, last } in losses {
        let last: Vec<_> = last.iter().map(|(replica, seq)| format!("{replica}:{seq}")).collect();
        let last = if last.is_empty() { "-".to_owned() } else { last.join(",") };
        grid.row([region, cause, at, &last].map(|cell| plain(cell)));
    }
    cx.printer.line("\nThese events may have lost acknowledged writes:")?;
    Ok(cx.printer.grid(&mut grid)?)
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
    let reply = cx.client.send(RestCall::new("GET", admin, RestTarget::at("/v1/links")))?;
    let LinksBody { links } = reply.read()?;
    let is_cut = |link: &LinkBody| {
        link.state == "paused" || link.last_heard_ms.is_some_and(|ago_ms| ago_ms > SILENCE_MS)
    };
    Ok(!links.iter().any(|link| link.peer == region && is_cut(link)))
}

/// Prints the warnings of an answer on standard error.
fn warn(warnings: &[String]) {
    for warning in warnings {
        print_note(&plain(warning));
    }
}

fn promote(cx: &mut CommandContext<'_>, admin: &Address) -> Result<(), CliError> {
    let reply = cx.client.send(RestCall::new("POST", admin, RestTarget::at("/v1/promotion")))?;
    if cx.printer.format == OutputFormat::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let PromotionBody { without, agreement } = reply.read()?;
    let action = if without.is_empty() { "needs no promotion" } else { "is promoted" };
    cx.printer.note_action(&reply, action);
    let result = if without.is_empty() {
        "a majority is reachable, so no promotion is needed; nothing was changed".to_owned()
    } else {
        format!("formed a new majority without {}", without.join(", "))
    };
    Ok(cx.printer.line(&plain(&format!("{result}; voters: {}", agreement.voters.join(", "))))?)
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &MembersArgs) -> Result<(), CliError> {
    let admin = cx.options.admin();
    let all = RestTarget::at("/v1/members");
    match arguments.action.as_ref().unwrap_or(&MembersSubcommand::List) {
        MembersSubcommand::List => {
            let reply = cx.client.send(RestCall::new("GET", &admin, all))?;
            let MembersBody { orderer, members, removed, losses, agreement, warnings, .. } =
                reply.read()?;
            warn(&warnings);
            if cx.printer.format == OutputFormat::Json {
                return Ok(cx.printer.line(&reply.body)?);
            }
            let (orderer, witnesses) = if agreement.begun {
                (agreement.leader.unwrap_or_default(), agreement.witnesses)
            } else {
                (orderer, Vec::new())
            };
            let witnesses = witnesses.iter().map(|name| [name, "witness", "-", ""].map(plain));
            let mut grid = Grid::new(COLUMNS);
            let rows = members.iter().enumerate();
            let rows = rows.map(|(nth, member)| member_row(member, &members[..nth], &orderer));
            for row in rows.chain(witnesses).chain(removed.iter().map(removed_row)) {
                grid.row(row);
            }
            cx.printer.grid(&mut grid)?;
            print_losses(cx, &losses)
        }
        MembersSubcommand::Promote => promote(cx, &admin),
        MembersSubcommand::Add { region, replication } => {
            let body = json!({"region": region, "replication": replication}).to_string();
            let reply = cx.client.send(RestCall::new("POST", &admin, all).json(body))?;
            warn(&reply.read::<MemberBody>()?.warnings);
            match cx.printer.format {
                OutputFormat::Json => Ok(cx.printer.line(&reply.body)?),
                OutputFormat::Table => {
                    Ok(cx.printer.line(&format!("{} is a member", plain(region)))?)
                }
            }
        }
        MembersSubcommand::Remove { region, lost } => {
            let mut member = all.segment(region);
            if *lost {
                member = member.with("lost", "true");
            }
            let is_heard = *lost || is_responsive(cx, &admin, region)?;
            warn(&cx.client.send(RestCall::new("DELETE", &admin, member))?.warnings);
            if !is_heard {
                let warning = "is unreachable, so its unreplicated writes remain only in its data \
                               directory; `tombolo export-unshipped` lists them";
                print_note(&format!("{} {warning}", plain(region)));
            }
            match cx.printer.format {
                OutputFormat::Json => {
                    let removed = json!({"region": region, "removed": true}).to_string();
                    Ok(cx.printer.line(&removed)?)
                }
                OutputFormat::Table => {
                    cx.printer.line(&format!("{} is removed", plain(region)))?;
                    let next =
                        if cx.options.space().is_some() { BEFORE_ERASURE } else { BEFORE_DELETION };
                    Ok(cx.printer.line(next)?)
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
            member_row(&serde_json::from_value(member).unwrap(), &[], "a")[1].clone()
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
        let member = |region: &str, unconfirmed_by: &[&str]| MemberBody {
            region: region.to_owned(),
            unconfirmed_by: unconfirmed_by.iter().map(ToString::to_string).collect(),
            ..MemberBody::default()
        };
        // The new member is unreachable, or another member has not confirmed it.
        for members in [
            [member("a", &[]), member("b", &["c"]), member("c", &[])],
            [member("a", &[]), member("b", &[]), member("c", &["b"])],
        ] {
            let rows = members.iter().enumerate();
            let states =
                rows.map(|(nth, member)| member_row(member, &members[..nth], "a")[1].clone());
            assert_eq!(states.collect::<Vec<_>>(), ["leader", "member", "being added"]);
        }
    }
}
