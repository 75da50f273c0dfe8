//! A capture keeps all bytes that pass its proxies or reach its collector of traces.

use std::io::{BufReader, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use parking_lot::Mutex;

use crate::support::{loopback, mock_response, read_message};

const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// The bytes of each direction of each connection.
#[derive(Clone, Default)]
pub(super) struct Capture(Arc<Mutex<Vec<Vec<u8>>>>);

impl Capture {
    /// Returns an address that leads to `target`.
    pub(super) fn proxy(&self, target: SocketAddr) -> SocketAddr {
        self.listen(move |capture, near| {
            // The region may be down.
            let Ok(far) = TcpStream::connect(target) else { return };
            thread::scope(|scope| {
                scope.spawn(|| capture.copy(&near, &far));
                capture.copy(&far, &near);
            });
        })
    }

    /// Returns the address of a server that accepts every HTTP request.
    pub(super) fn collector(&self) -> SocketAddr {
        self.listen(|capture, mut stream| {
            if let Ok((_, body)) = read_message(&mut BufReader::new(&stream)) {
                capture.0.lock().push(body);
                stream.write_all(mock_response(200, "", "").as_bytes()).ok();
            }
        })
    }

    /// Returns true if `text` has passed, also within a compressed batch.
    pub(super) fn contains(&self, text: &str) -> bool {
        let has_text = |bytes: &[u8]| String::from_utf8_lossy(bytes).contains(text);
        let streams = self.0.lock().clone();
        streams.iter().any(|bytes| has_text(bytes) || has_text(&decompressed(bytes)))
    }

    fn listen(&self, serve: impl Fn(&Self, TcpStream) + Copy + Send + 'static) -> SocketAddr {
        let listener = TcpListener::bind(loopback(0)).unwrap();
        let address = listener.local_addr().unwrap();
        let capture = self.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let capture = capture.clone();
                thread::spawn(move || serve(&capture, stream));
            }
        });
        address
    }

    fn copy(&self, mut from: &TcpStream, mut to: &TcpStream) {
        let mut streams = self.0.lock();
        let index = streams.len();
        streams.push(Vec::new());
        drop(streams);
        to.set_nodelay(true).unwrap();
        let mut buffer = [0; 8 << 10];
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            self.0.lock()[index].extend(&buffer[..count]);
            if to.write_all(&buffer[..count]).is_err() {
                break;
            }
        }
        to.shutdown(Shutdown::Both).ok();
    }
}

/// Returns the content of all zstd frames in `bytes`.
fn decompressed(bytes: &[u8]) -> Vec<u8> {
    let mut content = Vec::new();
    for start in (0..bytes.len()).filter(|start| bytes[*start..].starts_with(&ZSTD_MAGIC)) {
        // A kill can cut a frame short.
        let mut frame = zstd::Decoder::new(&bytes[start..]).unwrap().single_frame();
        frame.read_to_end(&mut content).ok();
    }
    content
}

#[test]
fn a_compressed_text_is_found() {
    let text = "again and ".repeat(99);
    let frame = zstd::bulk::compress(text.as_bytes(), 1).unwrap();
    assert!(frame.len() < text.len());
    let capture = Capture::default();
    capture.0.lock().push([b"before", &frame[..], b"after"].concat());
    assert!(capture.contains(&text) && !capture.contains("never"));
}
