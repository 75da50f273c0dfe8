//! This fixture links three local places and opens connections between them.

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use tokio::net::TcpSocket;
use tombolo_wan::{LinkShape, Wan, WanPlan};

pub(crate) const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Makes a failing test end instead of hanging.
const READ_TIMEOUT: Duration = Duration::from_mins(1);

pub(crate) fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

/// Reserves a port without listening. While the socket lives, only an explicit bind can take the port.
pub(crate) fn reserved_port() -> (TcpSocket, SocketAddr) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    let address = socket.local_addr().unwrap();
    (socket, address)
}

/// A full mesh of the places `a`, `b` and `c`, of which `b` and `c` listen.
pub(crate) struct World {
    pub(crate) wan: Wan,
    b: TcpListener,
    c: TcpListener,
}

impl World {
    /// Links `a` and `b` with these shapes. `c` is 5 ms from both.
    pub(crate) fn new(forward: LinkShape, back: LinkShape) -> Self {
        let (b, b_address) = listener();
        let (c, c_address) = listener();
        let reference = LinkShape::with_delay(ms(5));
        let plan = WanPlan::new(1)
            .place("a", b_address)
            .place("b", b_address)
            .place("c", c_address)
            .one_way("a", "b", forward)
            .one_way("b", "a", back)
            .link("a", "c", reference)
            .link("b", "c", reference);
        Self { wan: Wan::start(&plan).unwrap(), b, c }
    }

    /// Links `a` and `b` with the same delay in both directions.
    pub(crate) fn apart(delay: Duration) -> Self {
        Self::new(LinkShape::with_delay(delay), LinkShape::with_delay(delay))
    }

    /// Connects from `a` to `b`. The handshake may still be in flight at return.
    pub(crate) fn connect(&self) -> TcpStream {
        with_timeout(TcpStream::connect(self.wan.address("a", "b").unwrap()).unwrap())
    }

    pub(crate) fn accept(&self) -> TcpStream {
        with_timeout(self.b.accept().unwrap().0)
    }

    pub(crate) fn pair(&self) -> (TcpStream, TcpStream) {
        let client = self.connect();
        (client, self.accept())
    }

    /// Lets 20 ms pass on the relay's thread by exchanging a request and a reply between `a` and `c`.
    pub(crate) fn pass_time(&self) {
        let mut client =
            with_timeout(TcpStream::connect(self.wan.address("a", "c").unwrap()).unwrap());
        client.write_all(b"?").unwrap();
        let mut server = with_timeout(self.c.accept().unwrap().0);
        assert_eq!(receive(&mut server, 1), b"?");
        server.write_all(b"!").unwrap();
        assert_eq!(receive(&mut client, 1), b"!");
    }
}

fn with_timeout(stream: TcpStream) -> TcpStream {
    stream.set_read_timeout(Some(READ_TIMEOUT)).unwrap();
    stream.set_nodelay(true).unwrap();
    stream
}

pub(crate) fn receive(stream: &mut TcpStream, bytes: usize) -> Vec<u8> {
    let mut received = vec![0; bytes];
    stream.read_exact(&mut received).unwrap();
    received
}

pub(crate) fn receive_all(stream: &mut TcpStream) -> Vec<u8> {
    let mut received = Vec::new();
    stream.read_to_end(&mut received).unwrap();
    received
}

/// Returns true if a read would block.
pub(crate) fn is_silent(stream: &mut TcpStream) -> bool {
    stream.set_nonblocking(true).unwrap();
    let read = stream.read(&mut [0]);
    stream.set_nonblocking(false).unwrap();
    read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
}

pub(crate) fn read_error(stream: &mut TcpStream) -> ErrorKind {
    stream.read(&mut [0]).unwrap_err().kind()
}

/// Generates bytes in which every four-byte word is distinct.
pub(crate) fn pattern(bytes: usize) -> Vec<u8> {
    let mut pattern = vec![0; bytes];
    for (word, number) in pattern.chunks_exact_mut(4).zip(0u32..) {
        word.copy_from_slice(&number.to_le_bytes());
    }
    pattern
}
