//! A node without the lease passes every protocol to the holder.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use rustix::process::Signal;
use serde_json::json;
use tombolo_settings::TlsMode;
use tombolo_tls::{Authority, Validity};

use super::{NodePair, await_following, await_role};
use crate::support::{
    CliRun, FeedEvents, HttpClient, HttpCredentials, RawEditor, RespClient, connect, converge,
    eventually, item, listen_as_sentinel,
};

#[test]
fn bodies_streams_and_sockets_pass_through_a_node() {
    let mut pair = NodePair::start();
    let [holder, node, _] = &*pair.cluster.processes();
    let mut events = FeedEvents::open(node, "max_staleness_ms=9000", "");
    let large = "x".repeat(900_000);
    node.put("t", "large", &*large);
    assert_eq!(events.entry().unwrap()["value"], large);
    assert_eq!(node.value("t", "large?max_staleness_ms=9000"), large);
    node.call("PUT", &item("t", "k"), Some(&large.repeat(2).into())).expect(413);

    let mut socket = TcpStream::connect(node.api).unwrap();
    let mut replies = String::new();
    let requests = "PUT /v1/tables/t/items/k HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n\
        1\r\n4\r\n1\r\n2\r\n0\r\n\r\n";
    socket.write_all(requests.as_bytes()).unwrap();
    eventually("the chunks arrive", || holder.value("t", "k") == 42);
    socket.write_all(b"HEAD /v1/tables HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").unwrap();
    socket.read_to_string(&mut replies).unwrap();
    assert!(replies.contains("HTTP/1.1 200") && replies.ends_with("\r\n\r\n"), "{replies}");

    node.define("docs", "text");
    let [mut near, mut far] = [holder, node].map(|it| RawEditor::join(it, "docs/k"));
    far.send(RawEditor::UPDATE, &RawEditor::insertion(1, "a"));
    assert_eq!(near.receive(RawEditor::UPDATE), RawEditor::insertion(1, "a"));
    assert_eq!(far.document(), near.document());
    assert_eq!(RawEditor::provider(node).unwrap().open_document(), near.document());
    assert_eq!(
        RawEditor::connect(node, "missing/k", None).err(),
        RawEditor::connect(holder, "missing/k", None).err()
    );
    node.call("PUT", "/couch/notes", None).expect(201);

    for process in [holder, node] {
        let forged = [("tombolo-relay", "1 b 1 127.0.0.1 -")];
        process.client().send("DELETE", &item("t", "k"), &forged, b"").unwrap().expect(503);
    }
    assert_eq!(holder.value("t", "k"), 42);
}

#[test]
fn tls_tokens_and_peers_work_through_a_node() {
    let folder = tempfile::tempdir().unwrap();
    let ca = Authority::files(folder.path()).certificate;
    let authority =
        Authority::create(folder.path(), &"n".parse().unwrap(), Validity::days(99)).unwrap();
    let mut pair = NodePair::unstarted(&["c"], &|settings| {
        let files = authority.issue(settings.region.name, &[], Validity::days(99)).unwrap();
        (settings.cluster.id, settings.security.tokens) = ("n".parse().unwrap(), true);
        let tls = &mut settings.tls;
        [tls.replication, tls.api, tls.admin] = [TlsMode::Required; 3];
        [tls.ca_file, tls.cert_file, tls.key_file] =
            [ca.clone(), files.certificate, files.key].map(Some);
    });
    let processes = pair.cluster.processes();
    for process in &mut *processes {
        process.start();
    }
    let file = processes[0].settings_file.to_str().unwrap();
    let root = CliRun::standalone(&["tokens", "recover", "--config", file, "-o", "json"]).json();
    let with = |token: Option<&str>| HttpCredentials {
        ca: Some(ca.clone()),
        token: token.map(str::to_owned),
    };
    for process in &mut *processes {
        process.credentials = with(root["token"].as_str());
        eventually("it knows the token", || process.call("GET", "/v1/tables", None).status == 200);
    }
    let [holder, node, peer] = &*processes;
    node.define("t", "register");
    peer.put("t", "k", 1);
    assert_eq!(converge(&[holder, node, peer]).items, 1);
    await_following(node);

    let new = json!({"name": "reader", "scopes": ["read"]});
    let created = node.send_admin("POST", "/v1/tokens", Some(&new)).expect(201);
    let status = |token, method| {
        HttpClient::with(node.api, with(token)).call(method, &item("t", "k"), None).unwrap().status
    };
    let reader = created["token"].as_str();
    assert_eq!(
        [status(reader, "GET"), status(reader, "DELETE"), status(None, "GET")],
        [200, 403, 401]
    );
    eventually("the node knows the token", || {
        super::is_local(node, || assert_eq!(status(reader, "GET"), 200))
    });
    holder
        .call_admin("DELETE", &format!("/v1/tokens/{}", created["id"].as_str().unwrap()))
        .expect(204);
    assert_eq!(status(reader, "GET"), 401);

    let handshake = |fingerprint| async {
        tombolo_tls::connect_pinned(tokio::net::TcpStream::connect(holder.api).await?, fingerprint)
            .await
    };
    let refused = actix::System::new().block_on(handshake("0".repeat(64))).unwrap_err();
    assert!(refused.to_string().ends_with("not the announced one"), "{refused}");
}

#[test]
fn redis_clients_pass_through_a_node_until_it_takes_over() {
    let mut pair = NodePair::unstarted(&[], &listen_as_sentinel);
    let [holder, node, _] = pair.cluster.processes();
    holder.start();
    node.start();
    let mut relayed = RespClient::to(node);
    assert_eq!(relayed.ask("INCR n; RPUSH l a b"), "1; 2");
    let master = format!("[127.0.0.1 {}]", holder.redis().port());
    assert_eq!(relayed.ask("SENTINEL get-master-addr-by-name any"), master);
    let mut sentinel = RespClient::at_sentinel(node);
    assert_eq!(sentinel.ask("SENTINEL get-master-addr-by-name any"), master);
    assert!(sentinel.ask("ROLE").starts_with("[sentinel "));
    holder.stop();
    relayed.expect_end();
    eventually("the node serves", || {
        node.call("DELETE", &item("redis-0", "none"), None).status == 404
    });
    assert_eq!(RespClient::to(node).ask("INCR n; LPOP l; KEYS *"), "2; a; [l n]");
}

#[test]
fn sockets_and_uploads_close_when_their_holder_freezes_or_dies() {
    let mut pair = NodePair::start();
    let [holder, node, _] = pair.cluster.processes();
    node.define("docs", "text");
    let editor = RawEditor::join(node, "docs/k").into_socket();
    let provider = RawEditor::provider(node).unwrap().into_socket();
    holder.process().freeze();
    let mut upload = connect(node.api);
    let head = "PUT /v1/tables/t/items/k HTTP/1.1\r\nHost: x\r\nContent-Length: 99\r\n\r\n1";
    upload.write_all(head.as_bytes()).unwrap();
    for socket in [editor, provider, upload] {
        expect_close(socket);
    }

    holder.process().signal(Signal::CONT);
    await_role(node, true);
    await_role(holder, false);
    let editor = RawEditor::join(holder, "docs/k").into_socket();
    node.kill();
    expect_close(editor);
}

fn expect_close(mut socket: TcpStream) {
    socket.read_to_end(&mut Vec::new()).unwrap();
    // The node still drains the socket, so the end did not come from its timeout. That would reset these writes.
    for _ in 0..10 {
        socket.write_all(b" ").unwrap();
    }
}
