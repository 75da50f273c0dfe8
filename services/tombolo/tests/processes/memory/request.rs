//! A region may refuse a long request before it has read it. These clients tell such a refusal from a failure.

use std::io::{Read as _, Write as _};
use std::net::SocketAddr;
use std::thread;
use std::time::Duration;

use tombolo_resp::encode_request;

use crate::support::{LocalRegion, RawEditor, connect, throttle, until};

/// A request may wait for all the others.
const TIMEOUT: Duration = Duration::from_mins(4);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

pub(super) struct LongRequest {
    message: Message,
    answer_bytes_min: usize,
}

enum Message {
    Http(Vec<u8>),
    Redis(Vec<u8>),
    Yjs { room: String, update: Vec<u8> },
}

impl LongRequest {
    /// Creates a request from its method and path, and its JSON.
    pub(super) fn json(call: &str, body: &str) -> Self {
        Self::http(call, "application/json", body.as_bytes())
    }

    pub(super) fn http(call: &str, content_type: &str, body: &[u8]) -> Self {
        let head = format!(
            "{call} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
             Content-Type: {content_type}\r\nContent-Length: {}\r\n\r\n",
            body.len()
        );
        Self { message: Message::Http([head.as_bytes(), body].concat()), answer_bytes_min: 0 }
    }

    /// Creates a pipeline. Each line is a command, and spaces separate its words.
    pub(super) fn redis(commands: &str) -> Self {
        let mut bytes = Vec::new();
        for command in commands.lines().chain(["QUIT"]) {
            encode_request(&command.split(' ').collect::<Vec<_>>(), &mut bytes);
        }
        Self { message: Message::Redis(bytes), answer_bytes_min: 0 }
    }

    /// Creates an editor's visit, which sends `update` and then reads the whole document.
    pub(super) fn yjs(room: String, update: Vec<u8>) -> Self {
        Self { message: Message::Yjs { room, update }, answer_bytes_min: 0 }
    }

    /// Requires an answer of at least this length.
    pub(super) fn answered_with(self, answer_bytes_min: usize) -> Self {
        Self { answer_bytes_min, ..self }
    }

    pub(super) fn send_until_served(&self, region: &LocalRegion, name: &str) {
        until(TIMEOUT, name, || self.send(region, name).inspect_err(|_| throttle(RETRY_PAUSE)));
    }

    /// Returns the refusal if the region asks for a retry. Any other failure fails the test.
    pub(super) fn send(&self, region: &LocalRegion, name: &str) -> Result<(), String> {
        let answer_bytes = match &self.message {
            Message::Http(request) => check_http(name, &exchange(region.api, request)?)?,
            Message::Redis(request) => check_redis(name, &exchange(region.redis(), request)?)?,
            Message::Yjs { room, update } => visit(region, room, update)?,
        };
        assert!(answer_bytes >= self.answer_bytes_min, "{name}: only {answer_bytes} bytes");
        Ok(())
    }
}

/// Sends `request`, and reads until the region closes the connection.
fn exchange(address: SocketAddr, request: &[u8]) -> Result<String, String> {
    let stream = connect(address);
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let mut answer = Vec::new();
    thread::scope(|scope| {
        let writer = scope.spawn(|| (&stream).write_all(request));
        let read = (&stream).read_to_end(&mut answer);
        match writer.join().unwrap().and(read) {
            // The reset of a connection with an unread body can overtake the refusal.
            Err(error) if answer.is_empty() => Err(error.to_string()),
            _ => Ok(String::from_utf8_lossy(&answer).into_owned()),
        }
    })
}

/// Returns the answer's length. Single entries of a batch or a push can fail too.
fn check_http(name: &str, answer: &str) -> Result<usize, String> {
    if answer.starts_with("HTTP/1.1 503") || answer.contains("overloaded") {
        return Err(format!("{answer:.400}"));
    }
    assert!(answer.starts_with("HTTP/1.1 20"), "{name}: {answer:.800}");
    if let Some((_, failure)) = answer.split_once(r#""code":"#).or(answer.split_once(r#""error":"#))
    {
        // A repeated push meets the documents that its first attempt has written.
        assert!(failure.starts_with(r#""conflict""#), "{name}: {failure:.400}");
    }
    Ok(answer.len())
}

/// Returns the length of the replies.
fn check_redis(name: &str, replies: &str) -> Result<usize, String> {
    if let Some(error) = replies.lines().find(|line| line.starts_with('-')) {
        assert!(error.starts_with("-TRYAGAIN"), "{name}: {error}");
        return Err(error.to_owned());
    }
    assert!(replies.ends_with("+OK\r\n"), "{name}: the replies break off");
    Ok(replies.len())
}

/// Returns the length of the document.
fn visit(region: &LocalRegion, room: &str, update: &[u8]) -> Result<usize, String> {
    let editor = RawEditor::connect(region, room, None).map_err(|status| {
        assert_eq!(status, 503, "{room}");
        "the room is refused".to_owned()
    })?;
    match editor.synchronize(update) {
        Ok(document) => Ok(document.len()),
        Err(close) => {
            assert!(close.starts_with("1013"), "{room}: {close}");
            Err(close)
        }
    }
}
