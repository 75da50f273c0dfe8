//! The checks find each known bug in the worlds of its scenario, so that no particular seed matters.

#![expect(clippy::print_stdout, reason = "`--no-capture` shows which world found a bug")]

use super::Bug;
use crate::{hunt, lagging_homes, lost_donors, stalls};

/// The most worlds allowed for finding a bug. Its scenario shows it in a third of them at least.
const WORLDS: u64 = 50;

pub(super) fn assert_found(bug: Bug) {
    if let Some(shows_bug) = cluster_test(bug) {
        let _planted = bug.plant();
        assert!(shows_bug(), "{} was not found", bug.name());
    } else {
        let caught = hunt(bug, 0..WORLDS);
        println!("{}, after {} worlds: {:?}", bug.name(), caught.worlds, caught.by);
        assert!(caught.by.is_some(), "{} was not found in {} worlds", bug.name(), caught.worlds);
    }
}

/// Returns the steps that show a bug without a scenario, in a cluster of their own.
fn cluster_test(bug: Bug) -> Option<fn() -> bool> {
    match bug {
        Bug::StallIgnored => Some(stalls::stall_lasts),
        Bug::GivenUpVersionAccepted => Some(lost_donors::given_up_version_matches),
        Bug::LagIgnored => Some(lagging_homes::table_is_left_without_a_serving_home),
        _ => None,
    }
}
