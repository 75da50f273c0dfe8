//! Streams merge without a home, are exact with one, and survive each way of copying them.

use serde_json::json;
use tombolo_datatypes::redis::stream::StreamId;

use super::rest::export;
use super::{
    await_blocked, await_reply, define_with_home, fail_over, start, start_alone, start_redis,
};
use crate::strategies::{isolate, reconnect};
use crate::support::{CliRun, RespClient};

#[test]
fn streams_merge_without_a_home_and_the_refusal_of_a_group_sets_one() {
    let cluster = start();
    let [mut a, mut b, _] = cluster.all().map(RespClient::to);
    a.set_up("XADD s * n seen; WAIT 2 0");
    isolate(&cluster, "a");
    let mut ids = [a.ask("XADD s * n unseen"), b.ask("XADD s MAXLEN 1 * n unseen")];
    ids.sort_by_key(|id| StreamId::parse(id.as_bytes()));
    reconnect(&cluster, "a");
    cluster.converge();
    let entries = format!("[[{} [n unseen]] [{} [n unseen]]]", ids[0], ids[1]);
    for mut client in cluster.all().map(RespClient::to) {
        assert_eq!(client.ask("XRANGE s - +"), entries);
        assert!(client.ask("XINFO STREAM s").contains("entries-added 3"));
    }

    let refused = a.ask("MULTI; DEL s; XADD s 1 n 1; EXEC");
    assert!(refused.contains("ERR explicit stream ids need a database with a home"), "{refused}");
    let refusal = a.ask("XGROUP CREATE s g 0");
    let (_, command) = refusal.split_once(": tombolo ").unwrap();
    CliRun::at(cluster.at("a"), &command.split(' ').collect::<Vec<_>>()).expect(0);
    await_reply(&mut b, "XGROUP CREATE s g 0", "OK");
    assert_eq!(b.ask("XREADGROUP GROUP g ann STREAMS s >"), format!("[[s {entries}]]"));
    assert_eq!(b.ask("XTRIM s MAXLEN 0; XSETID s 5; XADD s 5-* n 1"), "2; OK; 5-1");
}

#[test]
fn an_entry_wakes_every_reader_and_one_consumer_in_another_region() {
    let cluster = start();
    define_with_home(&cluster, 0, "async");
    let mut writer = RespClient::to(cluster.at("a"));
    assert_eq!(writer.ask("XADD s 1 n old; XGROUP CREATE s g $; WAIT 2 0"), "1-0; OK; 2");
    let mut count = 0;
    let [one, other, first, mut second] = [
        "XREAD BLOCK 0 STREAMS s $",
        "XREAD BLOCK 0 STREAMS missing s $ $",
        "XREADGROUP GROUP g ann BLOCK 0 STREAMS s >",
        "XREADGROUP GROUP g bo BLOCK 0 STREAMS s >",
    ]
    .map(|read| {
        let mut client = RespClient::to(cluster.at("b"));
        client.tell(read);
        count += 1;
        await_blocked(cluster.at("b"), count);
        client
    });
    assert_eq!(writer.ask("XADD s 2 n new"), "2-0");
    for mut client in [one, other, first] {
        assert_eq!(client.next_text(), "[[s [[2-0 [n new]]]]]");
    }
    assert_eq!(writer.ask("DEL s"), "1");
    assert_eq!(second.next_text(), "UNBLOCKED the stream key no longer exists");
}

#[test]
fn the_expiry_of_a_stream_wakes_its_consumers_in_every_region() {
    let mut cluster = start();
    // The stream expires there while the home still has it.
    cluster.at("b").set_clock(200);
    cluster.at_mut("b").restart();
    define_with_home(&cluster, 0, "async");
    let mut writer = RespClient::to(cluster.at("a"));
    assert_eq!(writer.ask("XGROUP CREATE s g $ MKSTREAM; EXPIRE s 900; WAIT 2 0"), "OK; 1; 2");
    let consumers = cluster.all().map(|region| {
        let mut consumer = RespClient::to(region);
        consumer.tell("XREADGROUP GROUP g ann BLOCK 0 STREAMS s >");
        await_blocked(region, 1);
        consumer
    });
    assert_eq!(writer.ask("PEXPIRE s 400"), "1");
    for mut consumer in consumers {
        assert_eq!(consumer.next_text(), "UNBLOCKED the stream key no longer exists");
    }
}

#[test]
fn a_stranded_delivery_leaves_an_entry_with_one_owner() {
    let cluster = start();
    define_with_home(&cluster, 0, "async");
    let [mut a, mut b, _] = cluster.all().map(RespClient::to);
    assert_eq!(a.ask("XADD s 1 n 1; XGROUP CREATE s g 0; WAIT 2 0"), "1-0; OK; 2");
    isolate(&cluster, "a");
    let delivery = "[[s [[1-0 [n 1]]]]]";
    assert_eq!(a.ask("XREADGROUP GROUP g ann STREAMS s >"), delivery);
    assert_eq!(a.ask("XADD s 2 n stranded"), "2-0");
    fail_over(&cluster);
    await_reply(&mut b, "XREADGROUP GROUP g bo STREAMS s >", delivery);
    reconnect(&cluster, "a");
    cluster.converge();
    assert_eq!(b.ask("XREADGROUP GROUP g ann STREAMS s 0"), "[[s []]]");
    assert_eq!(b.ask("XPENDING s g; XACK s g 1"), "[1 1-0 1-0 [[bo 1]]]; 1");
    assert_eq!(b.ask("XREADGROUP GROUP g bo STREAMS s >"), "[[s [[2-0 [n stranded]]]]]");
}

#[test]
fn an_import_a_whole_export_and_a_restart_keep_entries_and_groups() {
    let mut cluster = start_alone(&|_| ());
    let (_redis, from, mut source) = start_redis(cluster.folder(), &[]);
    source.set_up("XADD s 1 a 1 a 2; XADD s 2 b 3; XADD s 3 c 4; XDEL s 3; XGROUP CREATE s g 0");
    source.set_up("XREADGROUP GROUP g ann COUNT 1 STREAMS s >; XGROUP CREATECONSUMER s g bo");
    source.set_up("PEXPIREAT s 4102444800000; XGROUP CREATE empty g $ MKSTREAM");
    let region = cluster.at("a");
    CliRun::standalone(&["import", &from.to_string(), "--to", &region.redis().to_string()])
        .expect_notes();
    let entries =
        json!([{"id": "1-0", "fields": ["a", "1", "a", "2"]}, {"id": "2-0", "fields": ["b", "3"]}]);
    assert_eq!(
        export(region, "redis-0"),
        json!([
            {"key": "empty", "type": "stream", "value": []},
            {"key": "s", "type": "stream", "value": entries, "expires_at": "2100-01-01T00:00:00.000Z"},
        ])
    );
    let file = cluster.folder().join("whole.ndjson");
    std::fs::write(&file, CliRun::at(region, &["export", "redis-0", "--whole"]).expect(0).out)
        .unwrap();
    let load = CliRun::at(region, &["put", "redis-1", "--from", file.to_str().unwrap()]);
    assert_eq!(load.code, 0, "{load:?}");
    cluster.at_mut("a").crash_and_start();

    let reads = "XINFO STREAM s; XINFO GROUPS s; XPENDING s g; PEXPIRETIME s; XINFO GROUPS empty";
    let mut client = RespClient::to(cluster.at("a"));
    for database in 0..2 {
        client.set_up(&format!("SELECT {database}"));
        assert_eq!(client.ask(reads), source.ask(reads));
    }
}
