//! Tests look-ups and the order of addresses, with a resolver that the test answers.

use std::sync::mpsc;

use parking_lot::Mutex;
use tokio::net::TcpListener;
use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::Purpose;

use super::*;
use crate::peers::handshake::{dial, hello};
use crate::peers::links::Links;

const LONG: Duration = Duration::from_mins(1);
const SHORT: Duration = Duration::from_millis(1);

type Answer = io::Result<Vec<SocketAddr>>;

/// Returns an endpoint whose look-ups each wait for one answer from the test.
fn endpoint() -> (PeerEndpoint, mpsc::Sender<Answer>) {
    let (answers, receiver) = mpsc::channel();
    let receiver = Mutex::new(receiver);
    let resolver = move |_: &str, _| receiver.lock().recv().map_err(io::Error::other)?;
    let tls = Links::plain(region()).tls;
    (PeerEndpoint::with_resolver("peer.test", 1, tls, Arc::new(resolver)), answers)
}

async fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

async fn connected_to(endpoint: &PeerEndpoint) -> SocketAddr {
    let (_, attempt) = endpoint.connect(region(), Encryption::None, LONG).await.unwrap();
    let address = attempt.address.unwrap();
    attempt.confirm();
    address
}

/// Lets the next look-up end with `answer`.
async fn look_up(endpoint: &PeerEndpoint, answers: &mpsc::Sender<Answer>, answer: Answer) {
    endpoint.state.send_modify(|state| state.looked_up_at = None);
    endpoint.resolve(SHORT).await.ok();
    answers.send(answer).unwrap();
    assert!(endpoint.state.subscribe().wait_for(|state| !state.is_resolving).await.is_ok());
}

#[tokio::test]
async fn a_look_up_outlasts_the_dial_that_began_it() {
    let (endpoint, answers) = endpoint();
    let (_listener, address) = listener().await;
    for _ in 0..2 {
        let reason = endpoint.resolve(SHORT).await.unwrap_err().to_string();
        assert_eq!(reason, "cannot resolve the name peer.test: the DNS lookup has not finished");
    }
    // A second look-up would never get an answer.
    answers.send(Ok(vec![address])).unwrap();
    assert_eq!(connected_to(&endpoint).await, address);
}

#[tokio::test]
async fn the_last_good_addresses_serve_until_a_look_up_finds_others() {
    let (endpoint, answers) = endpoint();
    let (_old, old) = listener().await;
    let (_new, new) = listener().await;
    look_up(&endpoint, &answers, Err(io::Error::other("no such name"))).await;
    let reason = endpoint.resolve(SHORT).await.unwrap_err().to_string();
    assert_eq!(reason, "cannot resolve the name peer.test: no such name");

    look_up(&endpoint, &answers, Ok(vec![old])).await;
    for failure in [Err(io::Error::other("no name server")), Ok(Vec::new())] {
        look_up(&endpoint, &answers, failure).await;
        assert_eq!(connected_to(&endpoint).await, old);
    }
    look_up(&endpoint, &answers, Ok(vec![new])).await;
    assert_eq!(connected_to(&endpoint).await, new);
}

#[tokio::test]
async fn an_address_that_accepts_and_fails_the_handshake_is_dialled_last() {
    let (endpoint, answers) = endpoint();
    let (wrong_listener, wrong) = listener().await;
    let (_right, right) = listener().await;
    look_up(&endpoint, &answers, Ok(vec![wrong])).await;
    let own = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
    let hello = hello("test", own, VersionVector::new(), Purpose::Replicate);
    let close = async {
        let accepted = wrong_listener.accept().await.unwrap();
        look_up(&endpoint, &answers, Ok(vec![wrong, right])).await;
        drop(accepted);
    };
    let (dialled, ()) = tokio::join!(dial(&endpoint, hello, own.region, LONG), close);
    let reason = dialled.err().unwrap().to_string();
    assert_eq!(reason, "handshake failed: connection closed by peer");

    look_up(&endpoint, &answers, Ok(vec![wrong, right])).await;
    assert_eq!(endpoint.state.borrow().addresses, [right, wrong]);
}

#[test]
fn a_name_keeps_a_bounded_number_of_addresses() {
    let found: Vec<_> = (0..100).map(|port| SocketAddr::from(([127, 0, 0, 1], port / 2))).collect();
    let mut state = EndpointState::default();
    state.update(&found);
    let distinct: Vec<_> = found.into_iter().step_by(2).collect();
    assert_eq!(state.addresses, distinct[..ADDRESSES_MAX]);
}

fn region() -> RegionId {
    RegionId::new("a").unwrap()
}
