//! `tombolo verify`: compares a region with all others, and repairs what differs.
//! `tombolo verifications` shows the latest results.

use tombolo_bodies::convergence::{
    ComparedRegionBody, PastVerificationBody, VerificationBody, VerificationsBody,
};
use tombolo_replication::space::SpaceName;

use super::all_spaces::{self, Purpose, SpaceCommand};
use super::{CommandContext, reports};
use crate::client::{RestCall, RestReply, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, Printer, plain};

/// The comparison of one space. If the asked region is an outsider, a member compares itself with the others.
struct Verify;

/// Returns true if anything differed, even if it was repaired.
fn differs(peer: &ComparedRegionBody) -> bool {
    peer.repaired_items + peer.unrepaired_items > 0 || peer.differing_exceptions > 0
}

fn row(peer: &ComparedRegionBody) -> [String; 7] {
    [
        plain(&peer.region),
        match (peer.identical, differs(peer)) {
            (true, _) => "yes",
            (false, true) => "no",
            // The comparison was incomplete.
            (false, false) => "not compared",
        }
        .to_owned(),
        peer.compared_items.to_string(),
        peer.repaired_items.to_string(),
        peer.unrepaired_items.to_string(),
        peer.in_flight_items.to_string(),
        plain(peer.reason.as_deref().unwrap_or_default()),
    ]
}

pub(super) fn run(cx: &mut CommandContext<'_>) -> Result<(), CliError> {
    all_spaces::run(cx, &Verify)
}

impl SpaceCommand for Verify {
    fn purpose(&self) -> Purpose {
        Purpose::Report
    }

    fn send(
        &self,
        cx: &CommandContext<'_>,
        space: Option<SpaceName>,
    ) -> Result<RestReply, CliError> {
        let admin = cx.options.admin();
        let call = RestCall::new("POST", &admin, RestTarget::at("/v1/verify")).in_space(space);
        cx.client.send(call.json("").without_timeout())
    }

    fn print(
        &self,
        printer: &mut Printer,
        reply: &RestReply,
        _: Option<SpaceName>,
    ) -> Result<(), CliError> {
        let names =
            ["REGION", "IDENTICAL", "COMPARED", "REPAIRED", "UNREPAIRED", "IN FLIGHT", "REASON"];
        let mut grid = Grid::new(names);
        for region in &reply.read::<VerificationBody>()?.regions {
            grid.row(row(region));
        }
        Ok(printer.grid(&mut grid)?)
    }

    fn verdict(&self, reply: &RestReply) -> Result<(), CliError> {
        verdict(&reply.read::<VerificationBody>()?.regions)
    }
}

pub(super) fn history(cx: &mut CommandContext<'_>) -> Result<(), CliError> {
    reports::print(cx, "/v1/verifications", |VerificationsBody { verifications, .. }| {
        let mut grid = Grid::new([
            "AT",
            "REGION",
            "IDENTICAL",
            "COMPARED",
            "REPAIRED",
            "UNREPAIRED",
            "REASON",
        ]);
        for PastVerificationBody { at, result } in verifications {
            let [region, identical, compared, repaired, unrepaired, _, reason] = row(&result);
            grid.row([plain(&at), region, identical, compared, repaired, unrepaired, reason]);
        }
        grid
    })
}

/// Succeeds only if all regions were compared and were identical.
fn verdict(regions: &[ComparedRegionBody]) -> Result<(), CliError> {
    let names = |is_meant: fn(&ComparedRegionBody) -> bool| -> Vec<_> {
        regions.iter().filter(|peer| is_meant(peer)).map(|peer| plain(&peer.region)).collect()
    };
    let different = names(differs);
    let not_identical = names(|peer| !peer.identical);
    if !different.is_empty() {
        Err(CliError::Different { regions: different })
    } else if !not_identical.is_empty() {
        Err(CliError::NotCompared { regions: not_identical })
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn region(identical: bool, repaired_items: u64, reason: Option<&str>) -> ComparedRegionBody {
        ComparedRegionBody {
            region: "eu-west".to_owned(),
            identical,
            repaired_items,
            compared_items: 7,
            reason: reason.map(str::to_owned),
            ..ComparedRegionBody::default()
        }
    }

    #[test]
    fn even_a_repaired_difference_has_its_own_exit_code() {
        let code =
            |regions: &[ComparedRegionBody]| verdict(regions).map_err(|failure| failure.code());
        let (same, different) = (region(true, 0, None), region(false, 1, None));
        let silent = region(false, 0, Some("it was silent for too long"));
        assert_eq!(code(&[]), Ok(()));
        assert_eq!(code(core::slice::from_ref(&same)), Ok(()));
        assert_eq!(code(&[same, silent]), Err(1));
        let silent = region(false, 0, Some("it was silent for too long"));
        assert_eq!(code(&[silent, different]), Err(4));
        let quarantined =
            ComparedRegionBody { differing_exceptions: 1, ..region(false, 0, Some("set aside")) };
        assert_eq!(code(&[quarantined]), Err(4));
    }

    #[test]
    fn a_failure_names_the_regions_at_fault() {
        let text = |faulty| {
            let same = ComparedRegionBody { region: "us-east".to_owned(), ..region(true, 0, None) };
            verdict(&[same, faulty]).unwrap_err().to_string()
        };
        assert_eq!(
            text(region(false, 1, None)),
            "this region's data differed from that of eu-west"
        );
        assert_eq!(
            text(region(false, 0, None)),
            "could not compare this region's data with eu-west"
        );
    }

    #[test]
    fn a_region_is_a_row() {
        let row = row(&region(false, 2, Some("paused")));
        assert_eq!(row, ["eu-west", "no", "7", "2", "0", "0", "paused"]);
    }
}
