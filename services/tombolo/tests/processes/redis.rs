//! Tests the listener for Redis clients.

mod connections;
mod differential;
mod import;
mod regions;
mod rest;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;

use tombolo_topology::Settings;

use crate::support::{
    Cluster, Distance, Process, Region, RespClient, WAIT_TIMEOUT, eventually, free_ports,
    listen_for_redis, until,
};

/// Starts only `a`, as a cluster of its own.
fn start_alone(change: &dyn Fn(&mut Settings)) -> Cluster {
    let mut cluster = Cluster::unstarted(Distance::None, &|settings| {
        settings.cluster.regions.retain(|member| member.name == settings.region.name);
        listen_for_redis(settings);
        change(settings);
    });
    cluster.at_mut("a").start();
    cluster
}

fn await_reply(client: &mut RespClient, commands: &str, expected: &str) {
    until(WAIT_TIMEOUT, expected, || {
        let replies = client.ask(commands);
        if replies == expected { Ok(()) } else { Err(replies) }
    });
}

fn await_blocked(region: &Region, count: u8) {
    let mut client = RespClient::to(region);
    eventually("the clients are blocked", || {
        client.ask("INFO clients").contains(&format!("blocked_clients:{count}"))
    });
}

/// Starts the `redis-server` on the `PATH`.
fn start_redis(folder: &Path, options: &[&str]) -> (Process, SocketAddr, RespClient) {
    let [port] = free_ports();
    let mut command = Command::new("redis-server");
    command.args(["--bind", "127.0.0.1", "--save", "", "--port", &port.to_string()]).args(options);
    let mut process = Process::start(command.current_dir(folder), &folder.join("redis.log"));
    while !process.line().contains("Ready to accept connections") {}
    let address = (Ipv4Addr::LOCALHOST, port).into();
    (process, address, RespClient::connect(address).unwrap())
}
