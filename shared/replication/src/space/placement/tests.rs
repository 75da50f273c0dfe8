//! Each test lets all nodes act on one placement.

use super::Standing::{Absent, Failed, Holding, Keeping, Starting, Waiting, Watching};
use super::*;

fn node(standings: &[Standing]) -> NodeLeases {
    NodeLeases { holds_default: false, is_settled: true, standings: standings.to_vec() }
}

impl Placement {
    /// Gives all vacant leases to their first nodes, which decide at the same moment.
    fn fill(&mut self) {
        let before = self.clone();
        for (index, node) in self.0.iter_mut().enumerate() {
            for (space, standing) in node.standings.iter_mut().enumerate() {
                let is_vacant = !before.standings(space).any(Standing::is_holder);
                if is_vacant && before.clone().rank(space, index) == 0 {
                    *standing = Holding;
                }
            }
        }
    }

    /// Returns the number of moves.
    fn balance(&mut self) -> usize {
        let mut moves = 0;
        while let Some(space) = self.next_release() {
            let holder = self.standings(space).position(Standing::is_holder).unwrap();
            self.0[holder].standings[space] = Absent;
            self.fill();
            self.0[holder].standings[space] = Watching;
            moves += 1;
        }
        moves
    }

    fn counts(&self) -> Vec<usize> {
        self.0.iter().map(|node| node.load() / SPACE_LOAD).collect()
    }

    fn assert_even(&self, spaces: usize) {
        let counts = self.counts();
        assert_eq!(counts.iter().sum::<usize>(), spaces);
        assert!(counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1, "{counts:?}");
    }
}

#[test]
fn shares_stay_even_and_only_the_spaces_of_a_new_or_dead_node_move() {
    for spaces in 1..=16 {
        for nodes in 1..=6 {
            let new = node(&vec![Watching; spaces]);
            let mut placement = Placement(vec![new.clone(); nodes]);
            placement.0[0].holds_default = true;
            placement.fill();
            placement.assert_even(spaces);
            assert_eq!(placement.balance(), 0);

            placement.0.push(new);
            assert_eq!(placement.balance(), placement.counts()[nodes]);
            placement.assert_even(spaces);

            placement.0.remove(1);
            placement.fill();
            placement.assert_even(spaces);
            assert_eq!(placement.balance(), 0);
        }
    }
}

#[test]
fn a_single_space_avoids_the_holder_of_default() {
    let first = NodeLeases { holds_default: true, ..node(&[Holding]) };
    let mut placement = Placement(vec![first, node(&[Watching])]);
    placement.balance();
    assert_eq!(placement.counts(), [0, 1]);
}

#[test]
fn a_node_that_keeps_the_incarnation_comes_first_and_a_failed_one_last() {
    let nodes = [[Absent; 2], [Failed; 2], [Waiting; 2], [Watching, Holding]];
    let placement = Placement(nodes.map(|standings| node(&standings)).to_vec());
    assert_eq!([0, 1, 2, 3].map(|node| placement.clone().rank(0, node)), [3, 2, 1, 0]);
}

#[test]
fn a_lease_moves_only_to_a_ready_node_and_while_no_other_moves() {
    let release =
        |holder: [Standing; 3], other| Placement(vec![node(&holder), other]).next_release();
    let ready = || node(&[Watching; 3]);
    assert_eq!(release([Holding; 3], NodeLeases { is_settled: false, ..ready() }), None);
    assert_eq!(release([Holding; 3], node(&[Failed, Waiting, Watching])), Some(2));
    assert_eq!(release([Keeping, Holding, Holding], ready()), Some(1));
    assert_eq!(release([Absent, Holding, Holding], ready()), None);
    assert_eq!(release([Starting, Holding, Holding], ready()), None);
    assert_eq!(release([Failed, Holding, Holding], node(&[Failed, Watching, Watching])), Some(1));
}

#[test]
fn a_move_that_always_fails_is_soon_tried_only_daily() {
    let shortest = Duration::from_mins(2);
    let mut pause = MovePause::default();
    let mut tried = Vec::new();
    for minute in 0..4_000 {
        let now = Duration::from_mins(minute);
        if !pause.lasts(now) {
            tried.push(minute);
        }
        pause.begin(now, shortest);
    }
    assert_eq!(tried, [0, 2, 10, 42, 170, 682, 2_122, 3_562]);
    let later = Duration::from_hours(100);
    pause.begin(later, shortest);
    assert!(!pause.lasts(later + shortest));
}
