//! A forwarded request keeps its principal, so no token is issued while a member would ignore that.

use std::io::Write as _;
use std::net::{TcpListener, TcpStream};

use serde_json::json;
use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Protocols, Purpose, Welcome, encode_frame};
use tombolo_replication::StreamPosition;

use super::{
    SERVED, assert_refused, await_verdict, client, create, issue, recover, start, unstarted,
};
use crate::support::{Distance, LocalRegion, WAIT_TIMEOUT, eventually, item, read_frame, until};

#[test]
fn a_forwarded_request_keeps_its_grant_and_its_own_idempotency_keys() {
    let cluster = start(Distance::None, &|_| {});
    let [a, b, c] = cluster.all();
    let home = json!({"mode": "leader_follower", "home": "a", "failover_after_ms": null});
    b.define_with("hits", "counter", &home);
    eventually("the home serves", || {
        a.call_admin("GET", "/v1/tables/hits/home").body["state"] == "serving"
    });
    let [one, other] = ["same name"; 2].map(|name| create(a, name));
    let confined = issue(a, &json!({"name": "al", "scopes": ["read"], "key_prefix": "al-"}));
    for token in [&one, &other, &confined] {
        await_verdict(b, token, SERVED);
        await_verdict(c, token, SERVED);
    }

    let increment = |(region, token): (&LocalRegion, &String)| {
        let path = item("hits", "all");
        let key = [("Idempotency-Key", "1")];
        let reply = client(region.api, token).send("PATCH", &path, &key, br#"{"increment":1}"#);
        reply.unwrap().expect(200)["value"].as_u64().unwrap()
    };
    let calls = [(b, &one), (c, &one), (a, &one), (b, &other), (a, &other), (c, &one)];
    assert_eq!(calls.map(increment), [1, 1, 1, 2, 2, 1]);

    a.increment("hits", "al-1", 1);
    let mut al = client(b.api, &confined);
    let scan = al.call("GET", "/v1/tables/hits/items?consistency=strong", None).unwrap();
    assert_eq!(scan.header("tombolo-served-by"), Some("a"));
    let items = scan.expect(200)["items"].clone();
    assert_eq!((items.as_array().unwrap().len(), &items[0]["key"]), (1, &json!("al-1")));
    let path = "/v1/tables/hits/items/all?consistency=strong";
    assert_refused(&al.call("GET", path, None).unwrap(), 403, "forbidden");
}

/// Welcomes a replication link as `b` with the protocol of release 0.2.0. Returns `None` for other connections.
fn welcome_as_old_b(mut stream: TcpStream) -> Option<TcpStream> {
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let Frame::Hello(hello) = read_frame(&mut stream).ok()? else { panic!("no hello") };
    let welcome = Frame::Welcome(Welcome {
        replica: ReplicaId::new(RegionId::new("b").unwrap(), Incarnation(1)),
        protocol: Protocols::WITH_AGREEMENT,
        vector: VersionVector::new(),
        horizon: VersionVector::new(),
        dialer_position: StreamPosition::default(),
        knows_more_members: false,
    });
    (hello.purpose == Purpose::Replicate).then_some(())?;
    stream.write_all(&encode_frame(&welcome).unwrap()).ok()?;
    Some(stream)
}

#[test]
fn no_token_is_issued_while_a_member_runs_an_earlier_release() {
    let mut cluster = unstarted(Distance::None, &|it| it.replication.identity_check /= 10);
    let a = cluster.at_mut("a");
    a.start();
    a.credentials.token = Some(recover(a));
    let a = cluster.at("a");
    let old = TcpListener::bind(cluster.at("b").replication).unwrap();
    old.set_nonblocking(true).unwrap();
    let link = until(WAIT_TIMEOUT, "a connects to b", || {
        let (stream, _) = old.accept().map_err(|error| error.to_string())?;
        welcome_as_old_b(stream).ok_or_else(|| "another connection".to_owned())
    });
    eventually("a has the welcome", || a.log().contains("the link is up peer=b"));

    let request = json!({"name": "early", "scopes": ["read"]});
    let refused = a.send_admin("POST", "/v1/tokens", Some(&request));
    assert_refused(&refused, 503, "upgrade_needed");
    assert_eq!(refused.body["detail"], "Tokens need a newer release in b");
    assert_eq!(refused.body["regions"], json!(["b"]));
    let request = json!({"name": "early", "grants": [{"scopes": ["read"]}, {"scopes": ["write"]}]});
    let refused = a.send_admin("POST", "/v1/tokens", Some(&request));
    assert_refused(&refused, 503, "upgrade_needed");
    // The recorded protocol decides on several grants.
    assert_eq!(refused.body["detail"], "The request needs a newer release in b; upgrade first");
    assert!(!a.call_admin("GET", "/v1/tokens").text().contains("early"));
    let refused = crate::functions::install(a, "early", "function resolve() {}");
    assert_refused(&refused, 503, "upgrade_needed");
    drop((old, link));
}
