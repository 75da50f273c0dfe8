//! One region and a real Redis 7.0 get the same random commands, and must give the same replies.

mod replies;
mod requests;

use std::collections::BTreeSet;

use tombolo_resp::Reply;
use tombolo_simulation::Random;

use self::replies::normalize;
use self::requests::{RequestWords, pick, request};
use super::events::events_so_far;
use super::{start_alone, start_redis};
use crate::support::{RespClient, TestSeed};

/// The pipelines for each protocol.
const ROUNDS: usize = 250;

/// The parentheses avoid a tail call, after which our error names no line.
const SCRIPTS: [[&str; 3]; 3] = [
    ["EVAL", "return(redis.call(unpack(ARGV)))", "0"],
    ["EVAL", "return redis.pcall(unpack(ARGV))", "0"],
    ["EVAL_RO", "return(redis.call(unpack(ARGV)))", "0"],
];

#[test]
fn a_region_answers_random_commands_as_redis_does() {
    let seed = TestSeed::of("a_region_answers_random_commands_as_redis_does", 43);
    let cluster = start_alone(&|_| {});
    let (_redis, _, real) = start_redis(cluster.folder(), &[]);
    let mut clients = [RespClient::to(cluster.at("a")), real];
    let mut random = Random::new(seed.get());
    let mut unsent: BTreeSet<_> = tombolo_keyspace::Command::all().map(|it| it.name).collect();
    for hello in ["HELLO 2", "HELLO 3"] {
        for client in &mut clients {
            assert!(matches!(client.call(hello), Reply::Array(_) | Reply::Map(_)));
        }
        for _ in 0..ROUNDS {
            let (names, requests) = pipeline(&mut random);
            let [own, real] = clients.each_mut().map(|it| exchange(it, &names, &requests));
            for (nth, name) in names.iter().enumerate() {
                assert_eq!(
                    own[nth],
                    real[nth],
                    "Redis is on the right, after\n{}",
                    shown(&requests[..=nth])
                );
                unsent.remove(str::from_utf8(name).unwrap());
            }
        }
    }
    assert_eq!(unsent, BTreeSet::new());
}

#[test]
fn a_region_raises_the_keyspace_events_of_redis() {
    let seed = TestSeed::of("a_region_raises_the_keyspace_events_of_redis", 71);
    let cluster = start_alone(&|_| {});
    let (_redis, address, _) = start_redis(cluster.folder(), &[]);
    let mut servers = [cluster.at("a").redis(), address].map(|address| {
        let [client, mut subscriber] = [address; 2].map(|to| RespClient::connect(to).unwrap());
        // Redis raises `expired` at a time of its choice.
        assert_eq!(
            subscriber.ask("CONFIG SET notify-keyspace-events Eg$lshztn; PSUBSCRIBE __key*"),
            "OK; [psubscribe __key* 1]"
        );
        (client, subscriber)
    });
    let mut random = Random::new(seed.get());
    let mut count = 0;
    for _ in 0..ROUNDS / 2 {
        let (names, requests) = pipeline(&mut random);
        let [own, real] = servers.each_mut().map(|(client, subscriber)| {
            exchange(client, &names, &requests);
            events_so_far(client, subscriber)
        });
        assert_eq!(own, real, "Redis is on the right, after\n{}", shown(&requests));
        count += own.len();
    }
    assert!(count > ROUNDS, "{count} events");
}

/// Returns the names of some commands, and the requests that run them: plainly, in `MULTI` or in scripts.
fn pipeline(random: &mut Random) -> (Vec<Vec<u8>>, Vec<RequestWords>) {
    let plain = |name: &str| (name.into(), vec![name.into()]);
    let mut all = Vec::new();
    for _ in 0..pick(random, &[1, 3, 20]) {
        let start = all.len();
        for _ in 0..pick(random, &[1, 1, 4]) {
            let request = request(random);
            // Redis caches the count, and so refuses `PFCOUNT` in `EVAL_RO`.
            let scripts = if request[0] == b"pfcount" { &SCRIPTS[..2] } else { &SCRIPTS[..] };
            let script =
                if random.one_in(8) { pick(random, scripts).map(Vec::from).into() } else { vec![] };
            all.push((request[0].clone(), [script, request].concat()));
        }
        // In `MULTI`, a blocking command answers at once.
        if all[start..].iter().any(|(name, _)| name.starts_with(b"b")) || random.one_in(8) {
            all.insert(start, plain("MULTI"));
            all.push(plain(if random.one_in(10) { "DISCARD" } else { "EXEC" }));
        }
    }
    all.into_iter().unzip()
}

fn exchange(client: &mut RespClient, names: &[Vec<u8>], requests: &[RequestWords]) -> Vec<Reply> {
    client.send(requests).unwrap();
    let receive = |nth: usize| {
        let mut reply = client.receive().unwrap();
        match (&names[nth][..], &mut reply) {
            (b"EXEC", Reply::Array(all)) => {
                names[nth - all.len()..].iter().zip(all).for_each(|(name, it)| normalize(name, it));
            }
            (name, reply) => normalize(name, reply),
        }
        reply
    };
    (0..names.len()).map(receive).collect()
}

fn shown(requests: &[RequestWords]) -> String {
    let quoted = |argument: &Vec<u8>| format!("\"{}\"", argument.escape_ascii());
    let lines = requests.iter().map(|it| it.iter().map(quoted).collect::<Vec<_>>().join(" "));
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn lcs_refuses_long_strings_as_redis_does() {
    let cluster = start_alone(&|_| {});
    let (_redis, _, real) = start_redis(cluster.folder(), &[]);
    for mut client in [RespClient::to(cluster.at("a")), real] {
        let replies = client.ask("SETRANGE long 11585 a; LCS long long");
        assert!(replies.starts_with("11586; ERR") && replies.contains("for LCS"), "{replies}");
    }
}
