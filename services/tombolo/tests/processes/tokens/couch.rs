//! The end of a token is the end of its downloads, feeds and uploads at `/couch`. Without tokens, origins count.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;

use serde_json::{Value, json};

use super::{create, revoke, start_alone};
use crate::support::{LocalRegion, connect};

/// The end of a chunked answer that is whole.
const LAST_CHUNK: &str = "\r\n0\r\n\r\n";

pub(super) struct OpenRequest(BufReader<TcpStream>);

impl OpenRequest {
    /// Sends a request without the last `withheld_bytes` of its body.
    pub(super) fn begin(
        region: &LocalRegion,
        token: &str,
        line: &str,
        body: &Value,
        withheld_bytes: usize,
    ) -> Self {
        let mut stream = connect(region.api);
        let body = body.to_string();
        let request = format!(
            "{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\n\
             Connection: close\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{}",
            body.len(),
            &body[..body.len() - withheld_bytes]
        );
        stream.write_all(request.as_bytes()).unwrap();
        Self(BufReader::new(stream))
    }

    /// Reads up to the first line that holds `text`, and returns that line.
    pub(super) fn line_with(&mut self, text: &str) -> String {
        self.0.by_ref().lines().map(Result::unwrap).find(|line| line.contains(text)).unwrap()
    }

    fn rest(mut self) -> String {
        let mut rest = String::new();
        self.0.read_to_string(&mut rest).unwrap();
        rest
    }
}

#[test]
fn a_revocation_ends_every_call_of_a_device_without_later_documents() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    a.define("notes", "revisions");
    a.call("PUT", "/couch/notes/photo", Some(&json!({"pixels": "x".repeat(500_000)}))).expect(201);
    let token = create(a, "phone");
    let begin = |line: &str, body: Value| {
        let mut call = OpenRequest::begin(a, &token, line, &body, 0);
        assert_eq!(call.line_with("HTTP/1.1"), "HTTP/1.1 200 OK");
        call
    };
    let mut upload = OpenRequest::begin(a, &token, "PUT /couch/notes/draft", &json!({}), 1);
    // No socket's buffers hold these answers.
    let ids = [vec!["photo"; 200], vec!["secret"]].concat();
    let docs: Vec<_> = ids.iter().map(|id| json!({"id": id})).collect();
    let downloads = [
        begin("POST /couch/notes/_bulk_get", json!({"docs": docs})),
        begin("POST /couch/notes/_all_docs?include_docs=true", json!({"keys": ids})),
    ];
    let feeds = ["continuous", "longpoll"]
        .map(|feed| begin(&format!("POST /couch/notes/_changes?since=now&feed={feed}"), json!({})));

    revoke(a, &token);
    a.call("PUT", "/couch/notes/secret", Some(&json!({}))).expect(201);
    for download in downloads {
        let rest = download.rest();
        assert!(!rest.contains("secret") && !rest.ends_with(LAST_CHUNK));
    }
    for feed in feeds {
        let rest = feed.rest();
        assert!(!rest.contains("secret"), "{rest}");
        assert!(rest.contains("\"last_seq\"") && rest.ends_with(LAST_CHUNK), "{rest}");
    }
    assert_eq!(upload.line_with("HTTP/1.1"), "HTTP/1.1 401 Unauthorized");
    assert!(upload.line_with("reason").contains("\"unauthorized\""));
    a.call("GET", "/couch/notes/draft", None).expect(404);
}

#[test]
fn only_with_tokens_may_a_page_call_a_mount_by_its_own_name() {
    for (has_tokens, statuses) in [(true, ["200", "404"]), (false, ["403", "403"])] {
        let cluster = start_alone(&|settings| settings.security.tokens = has_tokens);
        let a = cluster.at("a");
        let token = a.credentials.token.as_deref().unwrap();
        for (path, status) in ["/couch/", "/yjs/absent/room"].into_iter().zip(statuses) {
            for (page, status) in [("db.example", status), ("evil.example", "403")] {
                let mut stream = TcpStream::connect(a.api).unwrap();
                let head = format!(
                    "GET {path} HTTP/1.1\r\nHost: db.example\r\nOrigin: http://{page}\r\n\
                     Authorization: Bearer {token}\r\nConnection: close\r\n\r\n"
                );
                stream.write_all(head.as_bytes()).unwrap();
                let answer = OpenRequest(BufReader::new(stream)).rest();
                assert_eq!(&answer[9..12], status, "{answer}");
                assert_eq!(answer.contains("http.cors_allow_origins"), status == "403", "{answer}");
            }
        }
    }
}
