//! These tests dial a real port for several spaces.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tombolo_settings::SpaceIdentity;

use super::*;

fn settings(space: Option<u64>) -> Settings {
    let mut settings = Settings::for_region("a".parse().unwrap(), "/unused");
    settings.listen.replication = "127.0.0.1:0".parse().unwrap();
    settings.replication.unauthenticated_connections_max = 2;
    settings.space = space.map(|id| SpaceIdentity { name: "eu".parse().unwrap(), id: SpaceId(id) });
    settings
}

fn port() -> ReplicationPort {
    ReplicationPort::new(&settings(None), Tls::load(&settings(None)).unwrap())
}

fn preamble(space: u64) -> Preamble {
    Preamble { space: SpaceId(space), tunnel: None, is_relayed: false }
}

async fn dial(port: &ReplicationPort, first: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(port.bind().unwrap()).await.unwrap();
    stream.write_all(first).await.unwrap();
    stream
}

async fn first_byte(arrivals: &mut Arrivals) -> u8 {
    TcpStream::from_std(arrivals.next().await.stream).unwrap().read_u8().await.unwrap()
}

#[tokio::test]
async fn spaces_that_dial_at_once_each_reach_their_own_listener() {
    let port = port();
    let mut default = port.listen(&settings(None), Taker::Listener).unwrap();
    let mut spaces = Vec::new();
    for id in 0..16_u8 {
        let arrivals = port.listen(&settings(Some(id.into())), Taker::Listener).unwrap();
        spaces.push((id, arrivals, dial(&port, b"TS").await));
    }
    for (id, mut arrivals, mut stream) in spaces {
        stream.write_all(&[&preamble(id.into()).encode()[2..], &[id]].concat()).await.unwrap();
        assert_eq!(first_byte(&mut arrivals).await, id);
    }
    let _hello = dial(&port, b"TS\0\0").await;
    assert_eq!(first_byte(&mut default).await, b'T');
    let mut of_stopped_space = dial(&port, &preamble(0).encode()).await;
    assert!(of_stopped_space.read_u8().await.is_err());
}

#[tokio::test]
async fn a_tunnel_passes_one_relay_at_most() {
    let port = port();
    let mut relay = port.listen(&settings(Some(1)), Taker::Relay).unwrap();
    let tunnel = Preamble { tunnel: Some(TunnelKind::Admin), ..preamble(1) };
    let relayed = Preamble { is_relayed: true, ..tunnel }.encode();
    assert!(dial(&port, &relayed).await.read_u8().await.is_err());
    let _direct = dial(&port, &tunnel.encode()).await;
    assert_eq!(relay.next().await.preamble, Some(tunnel));

    let _holder = port.listen(&settings(Some(1)), Taker::Listener).unwrap();
    let _relayed = dial(&port, &relayed).await;
    assert_eq!(port.next_tunnel(TunnelKind::Admin).await.0, SpaceId(1));
}
