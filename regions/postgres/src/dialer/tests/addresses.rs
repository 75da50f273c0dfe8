//! One name stands for several servers.

use std::net::TcpListener;

use tombolo_harness::postgres::Server;

use super::{dialer, select};
use crate::socket::SocketAddress;

#[test]
fn each_address_of_a_name_gets_its_turn_and_the_dialer_keeps_to_one() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let first = Server::new().unwrap();
    let mut second = first.copy().unwrap();
    second.start().unwrap();
    first.query("ALTER ROLE postgres SET default_transaction_read_only = on").unwrap();
    let name =
        format!("{}-{}-{}", first.port(), silent.local_addr().unwrap().port(), second.port());
    let mut dialer = dialer(&format!("postgres://postgres@{name}?sslmode=disable"));
    dialer.addresses.look_up = |host, _| {
        let address = |port| SocketAddress::Tcp(format!("127.0.0.1:{port}").parse().unwrap());
        Ok(host.name.split('-').map(address).collect())
    };
    let port = || select(&dialer.dial().unwrap(), "inet_server_port()").parse::<u16>().unwrap();
    assert_eq!(port(), second.port());
    drop(silent);

    first.query("BEGIN READ WRITE; ALTER ROLE postgres RESET ALL; COMMIT").unwrap();
    assert_eq!(port(), second.port());
    let session = dialer.dial().unwrap();
    assert!(dialer.is_current(&session));
    dialer.avoid(&session);
    assert!(!dialer.is_current(&session));
    assert_eq!(port(), first.port());
    drop(first);
    assert_eq!(port(), second.port());

    dialer.addresses.look_up = |_, _| Ok(Vec::new());
    assert!(dialer.is_current(&dialer.dial().unwrap()));
    dialer.addresses.look_up = |_, _| Err(std::io::Error::other("DNS is down"));
    dialer.dial().unwrap();
}
