//! These fixtures cover the preambles of a space's connections, and the marks of requests in a tunnel.

use tombolo_protocol::{Preamble, TunnelClient, TunnelKind, TunnelMark};
use tombolo_replication::space::SpaceId;

use super::changes::{eu, us};
use super::golden;

pub(crate) const NAMES: [&str; 5] =
    ["preamble", "preamble-api", "preamble-admin-relayed", "tunnel-mark-probe", "tunnel-mark"];

#[test]
fn preambles_and_marks_keep_their_bytes() {
    let space = SpaceId(300);
    for (name, tunnel, is_relayed) in [
        (NAMES[0], None, false),
        (NAMES[1], Some(TunnelKind::Api), false),
        (NAMES[2], Some(TunnelKind::Admin), true),
    ] {
        let preamble = Preamble { space, tunnel, is_relayed };
        assert_eq!(preamble.encode().len(), Preamble::BYTES);
        assert_eq!(Preamble::decode(&golden(name, &preamble.encode())), Ok(preamble));
    }
    let client = TunnelClient {
        address: Some("10.0.0.7:80".parse().unwrap()),
        is_tls: true,
        bound: "::".parse().unwrap(),
        hosts: "a.example,b".to_owned(),
    };
    for (name, client) in [(NAMES[3], None), (NAMES[4], Some(client))] {
        let cluster = "shop".to_owned();
        let mark = TunnelMark { cluster, space, from: us().region, to: eu().region, client };
        assert_eq!(TunnelMark::decode(&golden(name, &mark.encode().unwrap())), Ok(mark));
    }
}
