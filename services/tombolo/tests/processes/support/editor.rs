//! An editor speaks y-websocket byte by byte, so a test decides what it sends and when it reads.

use std::io::{self, BufReader, Read, Write};
use std::net::TcpStream;

use tombolo_text::lib0::{Reader, write_bytes, write_integers};

use super::{RegionClient, WAIT_TIMEOUT, connect, read_head, until};

const PING: usize = 0x89;
const PONG_FRAME: [u8; 6] = [0x8a, 0x80, 0, 0, 0, 0];

pub(crate) struct RawEditor(BufReader<TcpStream>);

impl RawEditor {
    pub(crate) const VECTOR: &[u8] = &[0, 0];
    pub(crate) const DIFFERENCE: &[u8] = &[0, 1];
    pub(crate) const UPDATE: &[u8] = &[0, 2];
    pub(crate) const AWARENESS: &[u8] = &[1];
    pub(crate) const DENIAL: &[u8] = &[2, 0];

    /// Opens a socket, or returns the status of the refusal.
    pub(crate) fn connect(
        region: &RegionClient,
        room: &str,
        token: Option<&str>,
    ) -> Result<Self, u16> {
        Self::upgrade(region, &format!("/yjs/{room}"), token)
    }

    /// Opens the socket of a Hocuspocus provider for the table `docs`. Each kind of message follows a name there.
    pub(crate) fn provider(region: &RegionClient) -> Result<Self, u16> {
        Self::upgrade(region, "/hocuspocus/docs", None)
    }

    /// Opens the document `k` as a provider, and returns its content. It leaves the room's state vector unanswered.
    pub(crate) fn open_document(&mut self) -> Vec<u8> {
        self.send(b"\x01k\x02\x00", b"");
        assert_eq!(self.receive(b"\x01k\x02\x02"), b"read-write");
        self.send(b"\x01k\x00\x00", &[0]);
        self.receive(b"\x01k\x00\x01")
    }

    fn upgrade(region: &RegionClient, path: &str, token: Option<&str>) -> Result<Self, u16> {
        let mut stream = connect(region.api);
        let token = token.map(|token| format!("Sec-WebSocket-Protocol: bearer, {token}\r\n"));
        let head = format!(
            "GET {}{path} HTTP/1.1\r\nHost: {}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n{}\r\n",
            region.prefix,
            region.api,
            token.unwrap_or_default()
        );
        stream.write_all(head.as_bytes()).unwrap();
        let mut reader = BufReader::new(stream);
        match read_head(&mut reader).unwrap()[9..12].parse().unwrap() {
            101 => Ok(Self(reader)),
            status => Err(status),
        }
    }

    /// Connects, and answers the room's state vector with nothing.
    pub(crate) fn join(region: &RegionClient, room: &str) -> Self {
        let mut editor = Self::connect(region, room, region.credentials.token.as_deref()).unwrap();
        editor.receive(Self::VECTOR);
        editor.send(Self::DIFFERENCE, &[0, 0]);
        editor
    }

    /// Returns the first update of `client`, which inserts `text`.
    pub(crate) fn insertion(client: u64, text: &str) -> Vec<u8> {
        let mut update = Vec::new();
        write_integers(&mut update, &[1, 1, client, 0, 4, 1]);
        write_bytes(&mut update, b"text");
        write_bytes(&mut update, text.as_bytes());
        update.push(0);
        update
    }

    pub(crate) fn send(&mut self, kind: &[u8], payload: &[u8]) {
        self.try_send(kind, payload).unwrap();
    }

    fn try_send(&mut self, kind: &[u8], payload: &[u8]) -> io::Result<()> {
        let mut message = kind.to_vec();
        write_bytes(&mut message, payload);
        let length = (message.len() as u64).to_be_bytes();
        let frame = [&[0x82, 0xff][..], &length, &[0; 4], &message].concat();
        self.0.get_mut().write_all(&frame)
    }

    /// Returns the payload of the next message of this kind.
    pub(crate) fn receive(&mut self, kind: &[u8]) -> Vec<u8> {
        until(WAIT_TIMEOUT, "the editor gets a message", || {
            let message = self.frame().unwrap();
            let is_keepalive = message == [1, 1, 0];
            let payload = message.strip_prefix(kind).filter(|_| !is_keepalive);
            let payload = payload.ok_or_else(|| format!("none has the kind {kind:?}"))?;
            Ok(Reader(payload).bytes().unwrap().to_vec())
        })
    }

    /// Returns the whole document, once the room has handled all earlier messages.
    pub(crate) fn document(&mut self) -> Vec<u8> {
        self.send(Self::VECTOR, &[0]);
        self.receive(Self::DIFFERENCE)
    }

    /// Sends `update`. Returns the whole document, or the code and the reason with which the room closes the socket.
    pub(crate) fn synchronize(mut self, update: &[u8]) -> Result<Vec<u8>, String> {
        let sent = self.try_send(Self::DIFFERENCE, update);
        if sent.and_then(|()| self.try_send(Self::VECTOR, &[0])).is_err() {
            return Err(self.closed());
        }
        loop {
            let (kind, message) = self.any_frame()?;
            if let Some(payload) = message.strip_prefix(Self::DIFFERENCE) {
                return Ok(Reader(payload).bytes().unwrap().to_vec());
            }
            if kind == PING && self.0.get_mut().write_all(&PONG_FRAME).is_err() {
                return Err(self.closed());
            }
        }
    }

    pub(crate) fn into_socket(self) -> TcpStream {
        self.0.into_inner()
    }

    /// Reads up to the close frame. Returns its code and reason.
    pub(crate) fn closed(mut self) -> String {
        std::iter::repeat_with(|| self.frame()).find_map(Result::err).unwrap()
    }

    pub(crate) fn frame(&mut self) -> Result<Vec<u8>, String> {
        self.any_frame().map(|(_, message)| message)
    }

    /// Returns the first byte of the next frame, and its payload.
    fn any_frame(&mut self) -> Result<(usize, Vec<u8>), String> {
        let (kind, length) = match (self.number(1), self.number(1)) {
            (kind, 126) => (kind, self.number(2)),
            (kind, 127) => (kind, self.number(8)),
            short => short,
        };
        if kind == 0x88 {
            return Err(format!("{} {}", self.number(2), self.bytes(length - 2).escape_ascii()));
        }
        Ok((kind, self.bytes(length)))
    }

    fn number(&mut self, bytes: usize) -> usize {
        self.bytes(bytes).into_iter().fold(0, |sum, byte| sum << 8 | usize::from(byte))
    }

    fn bytes(&mut self, count: usize) -> Vec<u8> {
        let mut bytes = vec![0; count];
        self.0.read_exact(&mut bytes).unwrap();
        bytes
    }
}
