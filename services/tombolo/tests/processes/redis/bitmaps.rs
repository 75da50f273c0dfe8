//! Bitmaps and HyperLogLogs merge between regions, and move to and from a real Redis as strings.

use tombolo_resp::Reply;

use super::{start, start_alone, start_redis};
use crate::strategies::{isolate, reconnect};
use crate::support::RespClient;

#[test]
fn bits_and_distinct_elements_merge_through_a_cut_and_a_kill() {
    let mut cluster = start();
    let [mut a, mut b, mut c] = cluster.all().map(RespClient::to);
    assert_eq!(a.ask("SETBIT seen 1 1; PFADD users ann; PFADD more eve; WAIT 2 0"), "0; 1; 1; 2");
    isolate(&cluster, "a");
    assert_eq!(a.ask("SETBIT seen 2 1; PFADD users bob cy"), "0; 1");
    assert_eq!(b.ask("SETBIT seen 1 0; PFMERGE users more"), "1; OK");
    assert_eq!(c.ask("SETBIT seen 8388607 1; PFADD users cy dan"), "0; 1");
    cluster.at_mut("c").crash_and_start();
    reconnect(&cluster, "a");
    cluster.converge();
    for mut client in cluster.all().map(RespClient::to) {
        assert_eq!(client.ask("BITCOUNT seen; BITPOS seen 1; BITPOS seen 1 1"), "2; 2; 8388607");
        assert_eq!(client.ask("PFCOUNT users; TYPE users"), "5; string");
    }
}

#[test]
fn sparse_and_dense_hyperloglogs_move_to_redis_and_back() {
    let cluster = start_alone(&|_| {});
    let (_redis, _, real) = start_redis(cluster.folder(), &[]);
    let mut clients = [RespClient::to(cluster.at("a")), real];
    for numbers in [0..300, 300..600, 600..9_000, 9_000..12_000] {
        let elements: Vec<_> = numbers.map(|number| number.to_string()).collect();
        let [own, real] = clients.each_mut().map(|client| {
            assert_eq!(client.ask(&format!("PFADD k {}", elements.join(" "))), "1");
            let count = client.ask("PFCOUNT k");
            let Reply::Bulk(string) = client.call("GET k") else { panic!("no string") };
            (count, string)
        });
        assert_eq!(own.0, real.0);
        for (client, (count, string)) in clients.iter_mut().zip([real, own]) {
            client.send(&[vec![&b"SET"[..], b"k", &string]]).unwrap();
            assert_eq!(client.next_text(), "OK");
            assert_eq!(client.ask("PFCOUNT k"), count);
        }
    }
}
