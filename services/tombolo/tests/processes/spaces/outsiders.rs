//! The region `c` is outside the space `eu` of `a` and `b`.

use std::io::{BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use tombolo_protocol::{Preamble, TunnelClient, TunnelKind, TunnelMark};
use tombolo_replication::space::SpaceId;
use tombolo_settings::{LogLevel, TlsMode};
use tombolo_tls::{Authority, Validity};
use tombolo_wan::LinkShape;

use super::{await_ready, await_space, create, listed, put_space};
use crate::support::{
    CliRun, Distance, FeedEvents, HttpClient, HttpCredentials, LocalCluster, LocalRegion,
    RawEditor, RegionClient, connect, eventually, item, read_head,
};

const CLUSTER: &str = "shop";
const SECRET: &str = "kept-in-the-space";
const PAGE: &str = "https://shop.example";

#[track_caller]
fn await_member(outsider: &RegionClient, member: &str) {
    eventually(&format!("{member} answers"), || {
        outsider.call("GET", "/readyz", None).header("tombolo-served-by") == Some(member)
    });
}

/// Sends only the head of a request, and returns that of its response.
fn begin(region: &RegionClient, call: &str, headers: &str) -> (String, BufReader<TcpStream>) {
    let mut socket = BufReader::new(connect(region.api));
    let head = format!("{call} HTTP/1.1\r\nHost: x\r\n{headers}\r\n\r\n");
    socket.get_mut().write_all(head.as_bytes()).unwrap();
    (read_head(&mut socket).unwrap(), socket)
}

/// Calls `member` as the outsider `from` would, whatever its list says. Returns the head of the response.
fn tunnel(member: &LocalRegion, from: &str, path: &str) -> String {
    let id = listed(member, "eu")["id"].take();
    let space = SpaceId(u64::from_str_radix(id.as_str().unwrap(), 16).unwrap());
    let client = TunnelClient {
        address: None,
        is_tls: false,
        bound: member.admin.ip(),
        hosts: String::new(),
    };
    let mark = TunnelMark {
        cluster: CLUSTER.to_owned(),
        space,
        from: from.parse().unwrap(),
        to: member.name.parse().unwrap(),
        client: Some(client),
    };
    let mark = URL_SAFE_NO_PAD.encode(mark.encode().unwrap());
    let mut sent = Preamble { space, tunnel: Some(TunnelKind::Admin), is_relayed: false }.encode();
    write!(sent, "GET {path} HTTP/1.1\r\nHost: x\r\nTombolo-Tunnel: {mark}\r\n\r\n").unwrap();
    let mut socket = BufReader::new(connect(member.replication));
    socket.get_mut().write_all(&sent).unwrap();
    read_head(&mut socket).unwrap()
}

#[test]
fn a_tunnel_reaches_only_its_space_and_only_from_the_cluster() {
    let cluster =
        LocalCluster::start_alone(&|settings| settings.cluster.id = CLUSTER.parse().unwrap());
    let a = cluster.at("a");
    let [member] = create("eu", [a]);
    member.define("t", "register");
    for (from, path, expected) in [
        ("a", "/v1/tables/t", "HTTP/1.1 200"),
        ("a", "/v1/spaces", "HTTP/1.1 404"),
        ("a", "/spaces/default/v1/tables", "HTTP/1.1 404"),
        ("z", "/v1/tables/t", "its list of members lacks the caller"),
    ] {
        let head = tunnel(a, from, path);
        assert!(head.contains(expected), "{path} from {from}: {head}");
    }
    put_space(a, "eu", &json!({"outside": "refuse"}));
    eventually("the member refuses", || tunnel(a, "a", "/v1/tables/t").contains("tunnel: refuse"));
}

#[test]
fn an_outsider_relays_every_protocol_until_the_space_refuses() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.http.cors_allow_origins = vec![PAGE.parse().unwrap()];
        // This leaves the member files for more tunnels than the outsider has.
        settings.http.connections_max = 300;
        if settings.region.name.as_str() == "c" {
            settings.log.level = LogLevel::Trace;
            settings.http.workers = 1;
            settings.http.connections_max = 100;
            settings.admin.hosts_allowed = vec!["c.example".parse().unwrap()];
        }
    });
    let [a, _, c] = cluster.all();
    let [member] = create("eu", [a]);
    let outsider = await_ready(c, "eu");
    outsider.define("t", "register");
    let mut events = FeedEvents::open(&outsider, "", "");
    let large = SECRET.repeat(9_000);
    outsider.put("t", SECRET, &*large);
    assert_eq!(events.entry().unwrap()["value"], large);
    let read = outsider.call("GET", &item("t", SECRET), None);
    assert_eq!(read.header("tombolo-region"), Some("c"));
    assert_eq!(read.header("tombolo-served-by"), Some("a"));
    assert_eq!(read.expect(200)["value"], large);
    outsider.call("PUT", "/couch/notes", None).expect(201);
    let mut check = BufReader::new(connect(c.api));
    check.get_mut().write_all(b"GET /spaces/eu/readyz HTTP/1.0\r\n\r\n").unwrap();
    assert!(read_head(&mut check).unwrap().starts_with("HTTP/1.0 200"));

    outsider.define("docs", "text");
    let [mut near, mut far] = [&member, &outsider].map(|region| RawEditor::join(region, "docs/k"));
    far.send(RawEditor::UPDATE, &RawEditor::insertion(1, SECRET));
    assert_eq!(near.receive(RawEditor::UPDATE), RawEditor::insertion(1, SECRET));

    for (host, origin, status) in [
        ("c.example", "https://c.example", "200"),
        ("other.example", "http://localhost", "403"),
        ("c.example", PAGE, "403"),
    ] {
        let mut socket = BufReader::new(connect(c.admin));
        let headers = format!("Host: {host}\r\nOrigin: {origin}\r\nContent-Length: 1");
        let request = format!("PUT /spaces/eu{} HTTP/1.1\r\n{headers}\r\n\r\n1", item("t", SECRET));
        socket.get_mut().write_all(request.as_bytes()).unwrap();
        assert_eq!(&read_head(&mut socket).unwrap()[9..12], status, "{origin} at {host}");
    }

    // The feed and the editor have two of the 64 tunnels.
    let stream = || begin(c, "GET /spaces/eu/v1/changes", "Accept: text/event-stream");
    let streams: Vec<_> = (0..62).map(|_| stream()).collect();
    assert!(streams.iter().all(|(head, _)| head.starts_with("HTTP/1.1 200")));
    let refused = outsider.call("PUT", &item("t", "k"), Some(&json!(1))).expect(503);
    assert_eq!(refused["outcome"], "not_applied");

    put_space(a, "eu", &json!({"outside": "refuse"}));
    for (_, mut stream) in streams {
        stream.read_to_end(&mut Vec::new()).unwrap();
    }
    far.into_socket().read_to_end(&mut Vec::new()).unwrap();
    await_space(c, "eu", "/outside", "refuse");
    let refused = outsider.call("GET", &item("t", SECRET), None).expect(421);
    assert_eq!(refused["members"], json!(["a"]));
    assert_eq!(refused["urls"], json!({"a": a.api_url()}));
    assert_eq!(outsider.call_admin("GET", "/v1/region").expect(421)["urls"]["a"], a.admin_url());
    assert_eq!(outsider.call("GET", "/couch/notes", None).expect(421)["error"], "outside_space");
    for path in ["/v1/tables/t/items/k", "/couch/notes/k"] {
        for (method, header, status) in [
            ("OPTIONS", "Access-Control-Request-Method: PUT", "204"),
            ("PUT", "Content-Length: 9", "421"),
        ] {
            let headers = format!("Origin: {PAGE}\r\n{header}");
            let (head, _) = begin(c, &format!("{method} /spaces/eu{path}"), &headers);
            assert!(&head[9..12] == status && head.contains(PAGE), "{head}");
        }
    }
    for result in ["relayed", "refused", "failed"] {
        assert!(c.metric(&format!("tombolo_outsider_requests_total{{result=\"{result}\"}}")) > 0.0);
    }
    assert!(!c.log().contains(SECRET));
}

#[test]
fn an_outsider_goes_to_the_next_member_and_repeats_no_write() {
    let near = LinkShape::with_delay(Duration::ZERO);
    let mut cluster = LocalCluster::start_with(Distance::Relay(near), &|_| {});
    let [a, b, c] = cluster.all();
    let [_, at_b] = create("eu", [a, b]);
    at_b.define("t", "counter");
    cluster.wan().slow("b", "c", LinkShape::with_delay(Duration::from_millis(50))).unwrap();
    let outsider = await_ready(c, "eu");
    await_member(&outsider, "a");

    // Only the answers of `a` are lost.
    let mut client = outsider.client();
    client.call("GET", "/readyz", None).unwrap().expect(200);
    cluster.wan().cut_one_way("a", "c").unwrap();
    let increment = json!({"increment": 1});
    let write = client.call("PATCH", &item("t", "k"), Some(&increment)).unwrap();
    // On a stalled machine, the outsider notices the cut before it sends the write.
    if write.header("tombolo-served-by") != Some("b") {
        assert_eq!(write.expect(504)["outcome"], "unknown");
    }
    await_member(&outsider, "b");
    eventually("the write counts once", || outsider.value("t", "k") == 1);
    cluster.wan().heal_one_way("a", "c").unwrap();
    await_member(&outsider, "a");

    a.process().freeze();
    // This read waits until the outsider finds `a` silent. So the next write takes no old tunnel to `a`.
    assert_eq!(outsider.value("t", "k"), 1);
    cluster.at_mut("a").kill();
    outsider.increment("t", "k", 1);
    assert_eq!(at_b.value("t", "k"), 2);
    cluster.at_mut("b").kill();
    eventually("a write is certainly not applied", || {
        let refused = outsider.call("PATCH", &item("t", "k"), Some(&increment)).body;
        refused["code"] == "space_unavailable" && refused["outcome"] == "not_applied"
    });
}

#[test]
fn the_member_checks_the_token_and_the_tls_of_an_outsiders_client() {
    let folder = tempfile::tempdir().unwrap();
    let ca = Authority::files(folder.path()).certificate;
    let authority =
        Authority::create(folder.path(), &"n".parse().unwrap(), Validity::days(99)).unwrap();
    let mut cluster = LocalCluster::unstarted(Distance::None, &|settings| {
        let files = authority.issue(settings.region.name, &[], Validity::days(99)).unwrap();
        settings.cluster.id = "n".parse().unwrap();
        settings.security.tokens = true;
        let tls = &mut settings.tls;
        [tls.replication, tls.api, tls.admin] = [TlsMode::Required; 3];
        if settings.region.name.as_str() == "c" {
            tls.api = TlsMode::Optional;
        }
        [tls.ca_file, tls.cert_file, tls.key_file] =
            [ca.clone(), files.certificate, files.key].map(Some);
    });
    let processes = cluster.processes();
    for process in &mut *processes {
        process.start();
    }
    let file = processes[0].settings_file.to_str().unwrap();
    let root = CliRun::standalone(&["tokens", "recover", "--config", file, "-o", "json"]).json();
    let token = root["token"].as_str().map(str::to_owned);
    for process in &mut *processes {
        process.credentials = HttpCredentials { ca: Some(ca.clone()), token: token.clone() };
        eventually("it knows the token", || process.call("GET", "/v1/tables", None).status == 200);
    }
    cluster.wait_settled();
    let [a, _, c] = cluster.all();
    create("eu", [a]);
    await_ready(c, "eu").define("t", "register");
    for (ca, token, code) in [(Some(ca), None, "unauthenticated"), (None, token, "tls_required")] {
        let mut client = HttpClient::with(c.api, HttpCredentials { ca, token });
        let refused = client.call("GET", "/spaces/eu/v1/tables", None).unwrap();
        assert_eq!(refused.header("tombolo-served-by"), Some("a"));
        assert_eq!(refused.body["code"], code);
    }
}
