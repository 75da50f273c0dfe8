//! Tests the pool that the spaces of a node share.

use std::sync::Arc;

use tombolo_harness::postgres::Server;
use tombolo_postgres::{NodeDatabase, Pools};
use tombolo_storage::database::{Area, Database as _, DatabaseReader, Selection, WriteSet};
use tombolo_storage::disk::RealDisk;

use crate::{FENCE, eventually, settings};

fn value(reader: &dyn DatabaseReader) -> Option<u8> {
    let page = reader.read(Area::Nodes, Selection::Keys(&[vec![9]]), 1).ok()?;
    Some(page.entries.first()?.1[0])
}

#[test]
fn many_schemas_share_five_connections_and_one_snapshot() {
    let mut server = Server::new().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let pools = Pools::default();
    let spaces = [0_u8, 1, 2, 3, 4, 5].map(|nth| {
        let mut settings = settings(&server.url());
        settings.cluster.id = format!("c{nth}").parse().unwrap();
        settings.storage.connections_max = 5;
        let directory = RealDisk::open(folder.path().join(nth.to_string())).unwrap();
        let space = NodeDatabase::pooled(&pools, &settings, Arc::new(directory)).unwrap();
        space.transfer(space.lease().unwrap(), FENCE.holder).unwrap();
        let row = WriteSet { written: vec![(vec![9], vec![nth])], ..WriteSet::default() };
        space.commit(FENCE, Area::Nodes, 2, &row).unwrap();
        space
    });
    let pins = spaces.each_ref().map(|space| space.shared_pin().unwrap());
    let sessions = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'tombolo'";
    assert_eq!(server.query(sessions).unwrap(), "5");

    // The loss of one schema ends only its own pin.
    server.query("DROP SCHEMA tombolo_c0_a CASCADE").unwrap();
    let expected = [None, Some(1), Some(2), Some(3), Some(4), Some(5)];
    assert_eq!(pins.each_ref().map(|pin| value(&**pin)), expected);
    assert_eq!(spaces.each_ref().map(|space| value(space)), expected);

    server.crash().unwrap();
    server.start().unwrap();
    assert_eq!(pins.map(|pin| value(&*pin)), [None; 6]);
    eventually(|| spaces[1].shared_pin().is_ok_and(|pin| value(&*pin) == Some(1)));
}
