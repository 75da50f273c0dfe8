//! Tests that `--session` sends and saves tokens, against a mock server.

use std::thread;

use crate::support::{CliRun, mock_region, mock_response};

/// Answers one request with `token`. Returns the address, and a thread that yields the request.
fn answer_once(token: &str) -> (String, thread::JoinHandle<Vec<String>>) {
    let header = format!("Tombolo-Session: {token}\r\n");
    mock_region(vec![mock_response(201, &header, r#"{"key":"k","version":"AQ"}"#)])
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
        let request = request.join().unwrap().remove(0);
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
    let request = request.join().unwrap().remove(0);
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

#[test]
fn a_session_that_has_lost_writes_is_reported_also_with_a_refusal() {
    let headers = "Tombolo-Session: new\r\nTombolo-Session-Lost: 1\r\n";
    for (status, code) in [(201, 0), (412, 4)] {
        let answer = mock_response(status, headers, r#"{"key":"k","version":"AQ"}"#);
        let (url, region) = mock_region(vec![answer]);
        let run = CliRun::standalone(&["put", "t", "k", "1", "--session", "old", "--url", &url]);
        region.join().unwrap();
        assert!(run.code == code && run.errors.contains("(Tombolo-Session-Lost: 1)\n"), "{run:?}");
    }
}
