//! Tests what real editors cannot bring about at will: the limits of y-websocket's rooms, and exact orders.

use tombolo_settings::Settings;
use tombolo_text::{AwarenessState, DeletedContent, compact, merge};

use crate::support::{LocalCluster, LocalRegion, RawEditor, eventually, item};

fn start_alone(change: &dyn Fn(&mut Settings)) -> LocalCluster {
    let cluster = LocalCluster::start_alone(change);
    cluster.at("a").define("docs", "text");
    cluster
}

fn shows(region: &LocalRegion, series: &str, value: f64) -> bool {
    (region.metric(series) - value).abs() < 0.5
}

fn awareness(clock: u64, json: Option<&str>) -> Vec<u8> {
    AwarenessState::encode(&[AwarenessState { client: 7, clock, json }])
}

#[test]
fn a_slow_editor_is_cut_off_and_the_others_go_on() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    let slow = RawEditor::join(a, "docs/k");
    let mut fast = RawEditor::join(a, "docs/k");
    let json = format!("{:?}", "x".repeat(60_000));
    let mut clocks = 1..;
    let mut peak_bytes = 0.0;
    while shows(a, r#"tombolo_yjs_closed_total{cause="slow"}"#, 0.0) {
        assert!(clocks.start < 2_000, "the slow editor is not cut off");
        for state in clocks.by_ref().take(50).map(|clock| awareness(clock, Some(&json))) {
            fast.send(RawEditor::AWARENESS, &state);
            assert_eq!(fast.receive(RawEditor::AWARENESS), state);
        }
        peak_bytes = a.metric("tombolo_yjs_memory_bytes").max(peak_bytes);
    }
    assert!(peak_bytes > 1e6, "the unread messages do not count: {peak_bytes}");
    assert_eq!(slow.closed(), "1008 The editor reads too slowly");
    assert_eq!(fast.document(), [0, 0]);
}

#[test]
fn an_idle_room_is_evicted_and_a_returning_editor_writes_nothing() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    let update = merge(&[&RawEditor::insertion(1, "ab"), &[0, 1, 1, 1, 0, 1]]);
    let mut editor = RawEditor::join(a, "docs/k");
    editor.send(RawEditor::UPDATE, &update);
    let without_deleted = compact(&[&update], DeletedContent::Discarded).unwrap();
    assert_eq!(editor.receive(RawEditor::UPDATE), without_deleted);
    assert!(shows(a, "tombolo_yjs_rooms", 1.0));
    drop(editor);
    eventually("the room is evicted", || {
        ["rooms", "sockets", "memory_bytes"]
            .iter()
            .all(|it| shows(a, &format!("tombolo_yjs_{it}"), 0.0))
    });
    let mut editor = RawEditor::join(a, "docs/k");
    editor.send(RawEditor::DIFFERENCE, &update);
    editor.document();
    assert!(shows(a, "tombolo_yjs_writes_total", 1.0));
    assert_eq!(a.value("docs", "k"), "b");
}

#[test]
fn an_editor_that_is_ahead_of_the_room_is_asked_for_the_rest() {
    let cluster = start_alone(&|_| {});
    let mut editor = RawEditor::join(cluster.at("a"), "docs/k");
    let second = b"\x01\x01\x01\x01\x84\x01\x00\x01b\x00";
    editor.send(RawEditor::UPDATE, second);
    assert_eq!(editor.receive(RawEditor::VECTOR), [0]);
    editor.send(RawEditor::DIFFERENCE, &RawEditor::insertion(1, "ab"));
    assert_eq!(editor.receive(RawEditor::UPDATE), RawEditor::insertion(1, "ab"));
}

#[test]
fn an_update_that_is_not_stored_closes_its_socket_and_reaches_nobody() {
    let cluster = start_alone(&|settings| settings.items.item_bytes_max = 1 << 20);
    let a = cluster.at("a");
    let mut watcher = RawEditor::join(a, "docs/k");
    let half = "x".repeat(600_000);
    watcher.send(RawEditor::UPDATE, &RawEditor::insertion(1, &half));
    watcher.receive(RawEditor::UPDATE);
    let inside_a_string = b"\x01\x01\x02\x00\x04\x00\x01\x00\x01y\x00".to_vec();
    for (update, reason) in [
        (inside_a_string, "4400 Invalid message: a block has an invalid parent"),
        (RawEditor::insertion(2, &half), "1013 "),
    ] {
        let mut editor = RawEditor::join(a, "docs/k");
        editor.send(RawEditor::UPDATE, &update);
        let closed = editor.closed();
        assert!(closed.starts_with(reason), "{closed}");
    }
    watcher.send(RawEditor::UPDATE, &RawEditor::insertion(2, "y"));
    assert_eq!(watcher.receive(RawEditor::UPDATE), RawEditor::insertion(2, "y"));
}

#[test]
fn a_deletion_a_dropped_table_and_a_stop_close_sockets() {
    let mut cluster = start_alone(&|_| {});
    let a = cluster.at_mut("a");
    a.define("drafts", "text");
    a.put("docs", "old", "a");
    let [deleted, dropped, stopped] =
        ["docs/old", "drafts/k", "docs/k"].map(|it| RawEditor::join(a, it));
    a.call("DELETE", &item("docs", "old"), None).expect(204);
    assert_eq!(deleted.closed(), "4404 The document was deleted");
    a.call("DELETE", "/v1/tables/drafts", None).expect(204);
    assert_eq!(dropped.closed(), "4404 The table was dropped");
    assert_eq!(RawEditor::connect(a, "drafts/k", None).err(), Some(404));
    a.define("drafts", "counter");
    assert_eq!(RawEditor::connect(a, "drafts/k", None).err(), Some(409));
    a.stop();
    assert!(stopped.closed().starts_with("1013 "));
}

#[test]
fn sockets_leave_a_quarter_of_the_connections() {
    let cluster = start_alone(&|settings| settings.http.connections_max = 64);
    let a = cluster.at("a");
    let _editors: Vec<_> = (0..48).map(|_| RawEditor::join(a, "docs/k")).collect();
    assert_eq!(RawEditor::connect(a, "docs/k", None).err(), Some(503));
    a.put("docs", "k", "a");
}

#[test]
fn providers_without_a_document_get_a_quarter_of_the_connections() {
    let cluster = start_alone(&|settings| settings.http.connections_max = 64);
    let a = cluster.at("a");
    let mut providers: Vec<_> = (0..16).map(|_| RawEditor::provider(a).unwrap()).collect();
    assert_eq!(RawEditor::provider(a).err(), Some(503));
    providers[0].open_document();
    assert!(RawEditor::provider(a).is_ok());
}

#[test]
fn a_provider_s_update_is_acknowledged_only_once_it_is_stored() {
    const STORED: &[u8] = b"\x01k\x08\x01";
    let named = |kind: &[u8]| [b"\x01k", kind].concat();
    let cluster = start_alone(&|_| {});
    let mut provider = RawEditor::provider(cluster.at("a")).unwrap();
    provider.open_document();
    provider.send(&named(RawEditor::DIFFERENCE), &[0, 0]);
    assert_eq!(provider.frame().unwrap(), STORED);

    let second = b"\x01\x01\x01\x01\x84\x01\x00\x01b\x00";
    provider.send(&named(RawEditor::UPDATE), second);
    assert!(provider.frame().unwrap().starts_with(&named(RawEditor::VECTOR)));
    provider.send(&named(RawEditor::DIFFERENCE), &RawEditor::insertion(1, "ab"));
    assert!(provider.frame().unwrap().starts_with(&named(RawEditor::UPDATE)));
    assert_eq!(provider.frame().unwrap(), STORED);
    assert_eq!(cluster.at("a").value("docs", "k"), "ab");
}

#[test]
fn a_newcomer_in_another_region_sees_who_is_present_and_who_leaves() {
    let cluster = LocalCluster::start();
    cluster.at("a").define("docs", "text");
    cluster.converge();
    let mut first = RawEditor::join(cluster.at("a"), "docs/k");
    first.send(RawEditor::AWARENESS, &awareness(1, Some("{}")));
    first.receive(RawEditor::AWARENESS);
    let mut second = RawEditor::join(cluster.at("b"), "docs/k");
    assert_eq!(second.receive(RawEditor::AWARENESS), awareness(1, Some("{}")));
    drop(first);
    assert_eq!(second.receive(RawEditor::AWARENESS), awareness(1, None));
}
