//! Tests that `--session` sends and saves tokens, against a mock server.

use std::io::{BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::thread;

use crate::support::{CliRun, read_message};

pub(super) fn read_request(connection: &mut BufReader<TcpStream>) -> String {
    let (head, body) = read_message(connection).unwrap();
    head + str::from_utf8(&body).unwrap()
}

/// Answers one request with `token`. Returns the address, and a thread that yields the request.
fn answer_once(token: &'static str) -> (String, thread::JoinHandle<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = listener.local_addr().unwrap().to_string();
    let request = thread::spawn(move || {
        let mut connection = BufReader::new(listener.accept().unwrap().0);
        let received = read_request(&mut connection);
        let reply = "{\"key\":\"k\",\"version\":\"AQ\"}";
        let answer = format!(
            "HTTP/1.1 201 Created\r\nContent-Length: {}\r\nTombolo-Session: {token}\r\n\
             Connection: close\r\n\r\n{reply}",
            reply.len()
        );
        connection.get_mut().write_all(answer.as_bytes()).unwrap();
        received
    });
    (url, request)
}

#[test]
fn a_session_in_a_file_goes_on_with_the_latest_token() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("session");
    let session = format!("@{}", file.display());
    for (sent, answered) in [(None, "one"), (Some("one"), "two"), (Some("two"), "three")] {
        let (url, request) = answer_once(answered);
        let put = ["put", "t", "k", "1", "--session", &session, "--url", &url];
        CliRun::standalone(&put).expect(0);
        let request = request.join().unwrap();
        let token = request.lines().find_map(|line| line.strip_prefix("tombolo-session: "));
        assert_eq!(token, sent, "{request}");
        assert_eq!(std::fs::read_to_string(&file).unwrap(), format!("{answered}\n"));
    }
}

#[test]
fn write_options_are_sent_as_the_contract_specifies() {
    let (url, request) = answer_once("new");
    let put = [
        "put",
        "t",
        "a/b",
        "[1.50]",
        "--url",
        &url,
        "--session",
        "old",
        "--w",
        "2",
        "--timeout-ms",
        "9",
        "--idempotency-key",
        "once",
        "--if-match",
        "AQ",
    ];
    CliRun::standalone(&put).expect(0);
    let request = request.join().unwrap();
    assert!(request.starts_with("PUT /v1/tables/t/item?key=a%2Fb&w=2&timeout_ms=9 HTTP/1.1\r\n"));
    for line in [
        "tombolo-session: old",
        "idempotency-key: once",
        "if-match: \"AQ\"",
        "content-type: application/json",
        "[1.50]",
    ] {
        assert!(request.lines().any(|sent| sent == line), "{line}: {request}");
    }
}
