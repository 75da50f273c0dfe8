//! These tests write the frames of HTTP/2 themselves, to send bodies that no library would.

use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, split};

use super::{handshake, start};
use crate::space;
use crate::support::Running;

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const PADDED: u8 = 8;

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// Returns the head of a request whose body follows.
fn head(stream: u32, method: &str, path: &str) -> Vec<u8> {
    let mut block = Vec::new();
    for (name, value) in [
        (":method", method),
        (":scheme", "https"),
        (":authority", "localhost"),
        (":path", &space::below(path)),
        ("accept", "text/event-stream"),
    ] {
        // A literal field that is not indexed (RFC 7541, section 6.2.2).
        block.push(0);
        for text in [name, value] {
            block.push(text.len().try_into().unwrap());
            block.extend(text.bytes());
        }
    }
    frame(HEADERS, END_HEADERS, stream, &block)
}

/// Sends `frames` on a new connection. Returns true if a frame of `kind` comes back, and false if it closes first.
async fn is_answered(running: &Running, authority: &TempDir, frames: &[u8], kind: u8) -> bool {
    let (mut reader, mut writer) = split(handshake(running.api, authority).await);
    let sent = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", &frame(SETTINGS, 0, 0, &[])[..], frames];
    let write = async {
        // The server may close the connection first.
        writer.write_all(&sent.concat()).await.ok();
        writer.flush().await.ok();
    };
    let read = async {
        let mut head = [0; 9];
        while reader.read_exact(&mut head).await.is_ok() && head[3] != kind {
            let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
            reader.read_exact(&mut vec![0; length as usize]).await.ok();
        }
        head[3] == kind
    };
    tokio::join!(read, write).0
}

#[actix_rt::test]
async fn too_many_unread_short_frames_close_the_connection() {
    let (running, authority) = start(|_| {}).await;
    for (flags, payload, streams, frames, stays_open) in [
        (0, &b""[..], 1, 50, true),
        (0, b"", 1, 5_000, false),
        (PADDED, b"\x03\0\0\0", 1, 5_000, false),
        (0, b"", 100, 5_000, false),
        (0, b"1", 1, 4_096, true),
        (0, b"1", 1, 4_097, false),
        (0, b"1", 100, 4_097, false),
        (PADDED, b"\x031\0\0\0", 100, 4_097, false),
    ] {
        let ids = (1..).step_by(2).take(streams);
        // An event stream neither ends nor reads its request's body.
        let heads = ids.clone().map(|id| head(id, "GET", "/v1/changes?since=now"));
        let bodies = ids.cycle().take(frames).map(|id| frame(DATA, flags, id, payload));
        let sent: Vec<_> = heads.chain(bodies).chain([frame(PING, 0, 0, &[0; 8])]).collect();
        let is_open = is_answered(&running, &authority, &sent.concat(), PING).await;
        assert_eq!(is_open, stays_open, "{frames} frames of {payload:?} on {streams} streams");
    }
    running.stop().await;
}

#[actix_rt::test]
async fn a_body_that_is_read_may_come_in_frames_of_one_byte() {
    let (running, authority) = start(|_| {}).await;
    let path = "/v1/tables/reg/items/k";
    // An outsider reads nothing while it dials, so the limit of unread frames applies.
    let value = "v".repeat(if space::is_relayed() { 4_000 } else { 20_000 });
    let mut sent = head(1, "PUT", path);
    sent.extend(format!("\"{value}\"").bytes().flat_map(|byte| frame(DATA, 0, 1, &[byte])));
    sent.extend(frame(DATA, END_STREAM, 1, &[]));
    assert!(is_answered(&running, &authority, &sent, HEADERS).await);
    assert_eq!(running.get(path).await.json()["value"], value);
    running.stop().await;
}
