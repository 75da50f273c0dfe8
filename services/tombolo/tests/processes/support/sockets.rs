//! Lets a test play a client, a peer or a region on a plain socket.

use std::io::{self, BufReader, Read, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread::{self, JoinHandle};

use tombolo_protocol::{FRAME_HEADER_BYTES, Frame, FrameHeader, decode_frame};

use super::{WAIT_TIMEOUT, loopback, read_message};

/// Opens a connection whose reads time out.
pub(crate) fn connect(address: SocketAddr) -> TcpStream {
    let stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    stream
}

/// Reads one frame of the replication protocol.
pub(crate) fn read_frame(stream: &mut impl Read) -> io::Result<Frame> {
    let mut header = [0; FRAME_HEADER_BYTES];
    stream.read_exact(&mut header)?;
    let header = FrameHeader::decode(header, 1 << 20).unwrap();
    let mut payload = vec![0; header.payload_bytes];
    stream.read_exact(&mut payload)?;
    Ok(decode_frame(header, &payload).unwrap())
}

/// Formats a response that closes its connection. `headers` are whole lines.
pub(crate) fn mock_response(status: u16, headers: &str, body: &str) -> String {
    let head = format!("HTTP/1.1 {status} -\r\n{headers}Content-Length: {}", body.len());
    format!("{head}\r\nConnection: close\r\n\r\n{body}")
}

/// Answers one request with each response. Returns the address, and a thread that ends with the requests.
pub(crate) fn mock_region(responses: Vec<String>) -> (String, JoinHandle<Vec<String>>) {
    let listener = TcpListener::bind(loopback(0)).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let answer = move |response: String| {
        let mut connection = BufReader::new(listener.accept().unwrap().0);
        let (head, body) = read_message(&mut connection).unwrap();
        connection.get_mut().write_all(response.as_bytes()).unwrap();
        head + str::from_utf8(&body).unwrap()
    };
    (address, thread::spawn(move || responses.into_iter().map(answer).collect()))
}
