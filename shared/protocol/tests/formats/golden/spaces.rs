//! These fixtures cover a live and a dropped space, with every state of a copy.

use tombolo_causality::{Dot, RegionId};
use tombolo_protocol::seal;
use tombolo_replication::space::{CopyState, Outside, Space, SpaceCopy, SpaceId, SpaceRecord};
use tombolo_replication::{Body, Catalog, Change};

use super::changes::{change, us};

fn records() -> Vec<SpaceRecord> {
    let regions = ["a", "b", "c", "d", "e", "f", "g"].map(|name| RegionId::new(name).unwrap());
    let copies = regions.into_iter().zip(CopyState::ALL);
    let live = Space {
        id: SpaceId(u64::MAX),
        name: "eu".parse().unwrap(),
        founders: regions[..2].to_vec(),
        copies: copies.map(|(region, state)| SpaceCopy { region, state, since: 200 }).collect(),
        witness: Some(us().region),
        outside: Outside::Refuse,
        is_dropped: false,
    };
    let dropped = Space {
        id: SpaceId(7),
        copies: live.copies[4..].to_vec(),
        witness: None,
        outside: Outside::Relay,
        is_dropped: true,
        ..live.clone()
    };
    let changed_by = Dot::new(us(), 40);
    let record = |space, created| SpaceRecord { space, created, version: 300, changed_by };
    vec![record(dropped, 1), record(live, 9)]
}

pub(crate) fn changed() -> Change {
    change(40, Body::Spaces(records()))
}

pub(crate) fn catalog() -> Catalog {
    let mut catalog = Catalog::default();
    catalog.upgrade(5);
    catalog.record_spaces(&records());
    catalog
}

#[test]
fn a_space_that_breaks_a_rule_has_no_encoding() {
    let faults: [fn(&mut SpaceRecord); 7] = [
        |record| record.space.id = SpaceId(7),
        |record| record.space.name = "default".parse().unwrap(),
        |record| record.space.is_dropped = true,
        |record| record.space.copies.retain(|copy| !copy.state.serves()),
        |record| record.space.copies.extend_from_within(..1),
        |record| record.version = 199,
        |record| record.changed_by.seq = 39,
    ];
    for (number, fault) in faults.into_iter().enumerate() {
        let mut records = records();
        fault(&mut records[1]);
        assert!(seal(change(40, Body::Spaces(records))).is_err(), "{number}");
    }
}
