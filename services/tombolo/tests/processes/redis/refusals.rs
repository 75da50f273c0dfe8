//! A refused command has one reply and no effect. Clients pair replies with commands by counting them.

use std::net::SocketAddr;
use std::thread;

use serde_json::json;
use tombolo_resp::Reply;

use super::{define_with_home, start, start_alone};
use crate::support::{RespClient, eventually, listen_as_sentinel};

/// The arguments of a command that takes any number of them, beyond those that it needs.
const FURTHER_WORDS: usize = 2;

/// The name and the arity of each command.
pub(crate) struct AllCommands(Vec<(String, i64)>);

impl AllCommands {
    pub(crate) fn of(client: &mut RespClient) -> Self {
        let Reply::Array(commands) = client.call("COMMAND") else { panic!("no commands") };
        let described = commands.iter().map(|command| match command {
            Reply::Array(facts)
                if let [Reply::Bulk(name), Reply::Integer(arity), ..] = &facts[..] =>
            {
                (String::from_utf8_lossy(name).into_owned(), *arity)
            }
            other => panic!("{other:?}"),
        });
        Self(described.collect())
    }

    /// Returns a request for each command, with `word` as each argument.
    pub(crate) fn with(&self, word: &str) -> Vec<String> {
        let request = |(name, arity): &(String, i64)| {
            let further = if *arity < 0 { FURTHER_WORDS } else { 0 };
            let needed = usize::try_from(arity.abs() - 1).unwrap();
            format!("{name}{}", format!(" {word}").repeat(needed + further))
        };
        self.0.iter().map(request).collect()
    }

    fn with_wrong_arity(&self) -> Vec<String> {
        let wrong = self.0.iter().filter(|(_, arity)| *arity != -1);
        wrong
            .map(|(name, arity)| format!("{name}{}", if *arity == 1 { " x" } else { "" }))
            .collect()
    }
}

/// Sends each request on a new connection, after `setup` and before a `PING`. Checks that each error is the request's
/// only reply, and has begun no subscription. Returns the names of the commands whose error has `cause`.
pub(crate) fn refused(
    address: SocketAddr,
    setup: &str,
    requests: &[String],
    cause: &str,
) -> Vec<String> {
    requests.iter().filter_map(|request| refused_name(address, setup, request, cause)).collect()
}

/// Like [`refused`], but sends all requests at once, for refusals that come only after a wait.
fn refused_together(
    address: SocketAddr,
    setup: &str,
    requests: &[String],
    cause: &str,
) -> Vec<String> {
    thread::scope(|scope| {
        let senders: Vec<_> = requests
            .iter()
            .map(|request| scope.spawn(move || refused_name(address, setup, request, cause)))
            .collect();
        senders.into_iter().filter_map(|sender| sender.join().unwrap()).collect()
    })
}

/// Sends one request of [`refused`]. Returns the name of its command if its error has `cause`.
fn refused_name(address: SocketAddr, setup: &str, request: &str, cause: &str) -> Option<String> {
    let mut client = RespClient::connect(address).unwrap();
    client.tell(setup);
    for command in setup.split("; ") {
        // A missing token or a rate limit refuses a `PING` too.
        let reply = client.next_text();
        let is_ping_refused = command == "PING" && reply.contains(cause);
        assert!(!is_error(&reply) || is_ping_refused, "{command}: {reply}");
    }
    client.tell(&format!("{request}; PING"));
    let replies = client.finish();
    if !replies.iter().rev().skip(1).any(|reply| is_error(reply)) {
        return None;
    }
    assert_eq!(replies.len(), 2, "{setup}; {request:.60}: {replies:?}");
    assert_eq!(replies[1] == "[pong ]", setup.contains("SUBSCRIBE"), "{request:.60}");
    let name = request.split(' ').next().unwrap();
    replies[0].contains(cause).then(|| name.to_owned())
}

fn is_error(reply: &str) -> bool {
    let (code, _) = reply.split_once(' ').unwrap_or_default();
    code.len() >= 3 && code.bytes().all(|byte| byte.is_ascii_uppercase())
}

#[track_caller]
pub(crate) fn assert_among(names: &[String], expected: &str) {
    for name in expected.split(' ') {
        assert!(names.iter().any(|refused| refused == name), "{name} is not among {names:?}");
    }
}

#[test]
fn every_command_in_a_wrong_form_or_place_gets_one_error() {
    let cluster = start_alone(&|settings| {
        listen_as_sentinel(settings);
        settings.redis.string_bytes_max = 1 << 10;
    });
    let a = cluster.at("a");
    let mut client = RespClient::to(a);
    let commands = AllCommands::of(&mut client);
    let requests = commands.with("1");

    let wrong = commands.with_wrong_arity();
    assert_eq!(refused(a.redis(), "PING", &wrong, "wrong number of arguments").len(), wrong.len());
    let long: Vec<_> = requests.iter().map(|it| format!("{it} {}", "x".repeat(1_025))).collect();
    assert_eq!(refused(a.redis(), "PING", &long, "an argument exceeds").len(), long.len());
    let in_subscription = refused(a.redis(), "SUBSCRIBE c", &requests, "in this context");
    assert_eq!(in_subscription.len(), requests.len() - 9);
    assert_among(
        &refused(a.redis(), "MULTI", &requests, "inside a transaction"),
        "subscribe punsubscribe",
    );
    assert_among(&refused(a.sentinel(), "PING", &requests, "Sentinel listener"), "set ssubscribe");
    assert_eq!(client.ask("DBSIZE"), "0");

    let long_names = commands.with(&"x".repeat(600));
    assert_among(
        &refused(a.redis(), "PING", &long_names, "512"),
        "subscribe psubscribe ssubscribe",
    );
}

#[test]
fn every_command_without_its_home_or_without_room_gets_one_error() {
    let mut cluster = start();
    define_with_home(&cluster, 0, "async");
    let full = json!({"type": "redis", "bytes_max": 1_000, "eviction": "volatile-lru"});
    cluster.at("b").call("PUT", "/v1/tables/redis-1", Some(&full)).expect(201);
    cluster.at_mut("a").kill();
    let b = cluster.at("b");
    let mut client = RespClient::to(b);
    let requests = AllCommands::of(&mut client).with("1");
    eventually("b misses the home", || client.ask("SET k v").starts_with("TRYAGAIN"));
    assert_among(&refused_together(b.redis(), "PING", &requests, "TRYAGAIN"), "del hset lpush");

    assert_eq!(client.ask(&format!("SELECT 1; SET k {}", "x".repeat(100_000))), "OK; OK");
    eventually("the table is full", || client.ask("SET k2 v").starts_with("OOM"));
    assert_among(&refused(b.redis(), "SELECT 1", &requests, "OOM"), "incr hset lpush");
    assert_eq!(client.ask("EXISTS 1"), "0");
}

#[test]
fn a_refusal_of_a_later_part_leaves_the_earlier_parts_undone() {
    let cluster = start_alone(&|_| {});
    let mut client = RespClient::to(cluster.at("a"));
    let patterns: Vec<_> = (0..40).map(|nth| format!("{nth:0500}*")).collect();
    let replies = client.ask(&format!("PSUBSCRIBE {}; PUBSUB NUMPAT", patterns.join(" ")));
    assert_eq!(replies, "ERR the patterns of all subscribers would exceed 16384 bytes; 0");
    let replies = client.ask(
        "CONFIG SET notify-keyspace-events KEA tracking-table-max-keys -1; CONFIG GET notify-keyspace-events",
    );
    assert!(replies.ends_with("cannot be negative; [notify-keyspace-events ]"), "{replies}");

    client.tell("PSUBSCRIBE a* b* a* c*");
    for (pattern, count) in [("a*", 1), ("b*", 2), ("a*", 2), ("c*", 3)] {
        assert_eq!(client.next_text(), format!("[psubscribe {pattern} {count}]"));
    }
}
