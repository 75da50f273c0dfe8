//! Tests the listener for Redis clients.

mod bitmaps;
mod cache;
mod channels;
mod clients;
mod connections;
mod copy;
mod differential;
mod events;
mod failover;
mod hits;
mod homes;
mod import;
mod lag;
mod libraries;
mod limits;
mod queue;
pub(crate) mod refusals;
mod regions;
mod rest;
mod restore;
mod scripts;
mod sentinel;
mod sort;
mod streams;
mod tracking;
mod volatile;

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use serde_json::json;
use tombolo_settings::Settings;

use crate::support::{
    Distance, LocalCluster, LocalRegion, Process, RespClient, WAIT_TIMEOUT, eventually,
    free_address, home_at, listen_for_redis, until,
};

/// Starts only `a`, as a cluster of its own.
pub(crate) fn start_alone(change: &dyn Fn(&mut Settings)) -> LocalCluster {
    LocalCluster::start_alone(&|settings| {
        listen_for_redis(settings);
        change(settings);
    })
}

fn start() -> LocalCluster {
    LocalCluster::start_with(Distance::None, &listen_for_redis)
}

/// Gives a database the home `a`, and the default read level. Only an operator moves the home.
fn define_with_home(cluster: &LocalCluster, database: u8, acks: &str) {
    cluster.at("a").define_with(&format!("redis-{database}"), "redis", &home_at("a", acks));
    for mut client in cluster.all().map(RespClient::to) {
        await_reply(&mut client, &format!("SELECT {database}; DEL nothing"), "OK; 0");
    }
}

/// Makes `b` the home of database 0, without `a`.
fn fail_over(cluster: &LocalCluster) {
    let target = json!({"region": "b", "kind": "unplanned"});
    eventually("b becomes the home", || {
        cluster.at("b").send_admin("POST", "/v1/tables/redis-0/home", Some(&target)).status == 200
    });
}

fn await_reply(client: &mut RespClient, commands: &str, expected: &str) {
    until(WAIT_TIMEOUT, expected, || {
        let replies = client.ask(commands);
        if replies == expected { Ok(()) } else { Err(replies) }
    });
}

fn await_blocked(region: &LocalRegion, count: u8) {
    let mut client = RespClient::to(region);
    eventually("the clients are blocked", || {
        client.ask("INFO clients").contains(&format!("blocked_clients:{count}"))
    });
}

/// Starts the `redis-server` on the `PATH`.
fn start_redis(folder: &Path, options: &[&str]) -> (Process, SocketAddr, RespClient) {
    start_redis_program("redis-server", folder, options)
}

fn start_redis_program(
    program: &str,
    folder: &Path,
    options: &[&str],
) -> (Process, SocketAddr, RespClient) {
    let address = free_address();
    let port = address.port();
    let mut command = Command::new(program);
    // `SORT` follows the locale.
    command.env("LC_ALL", "C");
    command.args(["--bind", "127.0.0.1", "--save", "", "--port", &port.to_string()]).args(options);
    let mut process = Process::start(command.current_dir(folder), &folder.join("redis.log"));
    while !process.line().contains("Ready to accept connections") {}
    (process, address, RespClient::connect(address).unwrap())
}
