//! These fixtures cover the report of a Redis listener, and the digests of both kinds of channel.

use tombolo_protocol::{
    ChannelDigest, CountsUpdate, ListenerAddresses, ListenerReport, ListenerStatus, SentinelStatus,
};

use super::golden;

pub(crate) const NAMES: [&str; 2] =
    ["redis-listener-report", "redis-listener-report-with-sentinel"];

#[test]
fn the_report_of_a_listener() {
    let status = ListenerStatus {
        address: "h:1".to_owned(),
        is_advertised: false,
        is_ready: true,
        master_names: vec!["m".to_owned()],
    };
    let counts = vec![(ChannelDigest::of_ordinary(b"c"), 300), (ChannelDigest::of_shard(b"c"), 0)];
    let update = Some(CountsUpdate { base: 8, id: 9, counts });
    let addresses = ListenerAddresses { redis: "i:1".to_owned(), sentinel: "i:2".to_owned() };
    let ready = vec![("b".parse().unwrap(), addresses)];
    let sentinel = SentinelStatus { address: "h:2".to_owned(), is_used: true, ready };
    let first = ListenerReport { status, applied: 7, update, sentinel: None };
    let second = ListenerReport { sentinel: Some(sentinel), ..first.clone() };
    for (name, report) in NAMES.into_iter().zip([first, second]) {
        let bytes = golden(name, &report.encode().unwrap());
        assert_eq!(ListenerReport::decode(&bytes), Ok(report));
        for length in 0..bytes.len() {
            assert!(ListenerReport::decode(&bytes[..length]).is_err());
        }
    }
}
