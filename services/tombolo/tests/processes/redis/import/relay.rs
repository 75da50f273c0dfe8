//! A relay stands for a proxy or a DNS name, behind which the server can change.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use crate::support::free_address;

/// Relays connections to `first`. `choose` sees each connection's number and its requests before they are passed on.
/// If it names a server, that connection goes there from then on.
pub(super) fn relay(
    first: SocketAddr,
    choose: impl Fn(usize, &str) -> Option<SocketAddr> + Send + Sync + 'static,
) -> SocketAddr {
    let address = free_address();
    let listener = TcpListener::bind(address).unwrap();
    let choose = Arc::new(choose);
    thread::spawn(move || {
        for (number, client) in listener.incoming().flatten().enumerate() {
            let choose = Arc::clone(&choose);
            thread::spawn(move || pass_on(client, first, &|requests| choose(number, requests)));
        }
    });
    address
}

fn pass_on(
    mut client: TcpStream,
    first: SocketAddr,
    choose: &dyn Fn(&str) -> Option<SocketAddr>,
) -> io::Result<()> {
    let mut server = connect(first, &client)?;
    let mut chunk = vec![0; 1 << 20];
    loop {
        let count = client.read(&mut chunk)?;
        if count == 0 {
            return server.shutdown(Shutdown::Both);
        }
        if let Some(next) = choose(&String::from_utf8_lossy(&chunk[..count]))
            && next != server.peer_addr()?
        {
            server = connect(next, &client)?;
        }
        server.write_all(&chunk[..count])?;
    }
}

fn connect(address: SocketAddr, client: &TcpStream) -> io::Result<TcpStream> {
    let server = TcpStream::connect(address)?;
    server.set_nodelay(true)?;
    client.set_nodelay(true)?;
    let mut replies = server.try_clone()?;
    let mut client = client.try_clone()?;
    thread::spawn(move || {
        let copied = io::copy(&mut replies, &mut client);
        client.shutdown(Shutdown::Both).and(copied)
    });
    Ok(server)
}
