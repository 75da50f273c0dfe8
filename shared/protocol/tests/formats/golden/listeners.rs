//! This fixture covers the report of a Redis listener, and the digests of both kinds of channel.

use tombolo_protocol::{ChannelDigest, CountsUpdate, ListenerReport, ListenerStatus};

use super::golden;

pub(crate) const NAME: &str = "redis-listener-report";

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
    let report = ListenerReport { status, applied: 7, update };
    let bytes = golden(NAME, &report.encode().unwrap());
    assert_eq!(ListenerReport::decode(&bytes), Ok(report));
    for length in 0..bytes.len() {
        assert!(ListenerReport::decode(&bytes[..length]).is_err());
    }
}
