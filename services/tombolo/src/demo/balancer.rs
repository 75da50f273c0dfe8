//! A balancer gives a region's nodes one replication address, as a load balancer or a DNS name would.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;
use tombolo_server::logging::print_note;

/// Passes connections to `nodes` in turn, until the runtime ends. Returns the address to dial.
pub(super) async fn start(mut nodes: Vec<SocketAddr>) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        loop {
            match listener.accept().await {
                // The peer reports a failed connection.
                Ok((peer, _)) => drop(tokio::spawn(pass_on(peer, nodes.clone()))),
                Err(error) => {
                    print_note(&format!("cannot accept a connection between regions: {error}"));
                    sleep(Duration::from_secs(1)).await;
                }
            }
            nodes.rotate_left(1);
        }
    });
    Ok(address)
}

/// Connects `peer` with the first node that accepts.
async fn pass_on(mut peer: TcpStream, nodes: Vec<SocketAddr>) -> io::Result<()> {
    let mut node = TcpStream::connect(&nodes[..]).await?;
    peer.set_nodelay(true)?;
    node.set_nodelay(true)?;
    copy_bidirectional(&mut peer, &mut node).await.map(drop)
}
