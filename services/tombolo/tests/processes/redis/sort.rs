//! `SORT` answers as Redis does, also with the patterns that random commands rarely fill.

use super::{await_reply, define_with_home, start, start_alone, start_redis};
use crate::support::RespClient;

const DATA: &str = "RPUSH list 3 1 2 1 10; SADD set 3 1 2 10; ZADD zset 1 3 2 10 3 1; RPUSH words b B a; \
    MSET w1 5 w2 -1.5 w10 5 w1-> 1 w2-> 0; SADD w3 x; HSET h1 name ann age 30; HSET h2 name bo age 20; \
    HSET h3 age x; SET old 1 EX 900";

const OPTIONS: &[&str] = &[
    "",
    " ALPHA DESC",
    " LIMIT 1 2",
    " LIMIT -1 -1 DESC",
    " LIMIT 9 1",
    " LIMIT 1 0",
    " LIMIT x 1",
    " BY w*",
    " BY w* DESC GET w* GET #",
    " BY w*-> GET none",
    " BY h*->age",
    " BY h*->age ALPHA GET h*->age",
    " GET h*->name GET h* GET w*->name",
    " BY nosort DESC LIMIT 1 2 STORE out",
    " BY nosort BY w* STORE out",
    " GET h*->name STORE out",
    " LIMIT 0 0 STORE out",
    " STORE old",
    " BY",
];

#[test]
fn sort_answers_and_names_its_keys_as_redis_does() {
    let cluster = start_alone(&|_| {});
    let (_redis, _, real) = start_redis(cluster.folder(), &[]);
    let mut lines = vec![DATA.to_owned()];
    for key in ["list", "set", "zset", "words", "missing", "w1"] {
        for options in OPTIONS {
            lines.push(format!(
                "SORT {key}{options}; SORT_RO {key}{options}; LRANGE out 0 -1; PERSIST old"
            ));
        }
    }
    lines.extend([
        "SORT list BY nosort DESC LIMIT 1 2; SORT zset BY nosort DESC; SORT list STORE list; LPOP list",
        "EVAL return(redis.call('SORT','set','BY','nosort','DESC')) 0",
        "MULTI; SET w2 9; SORT set BY w* STORE out; SORT_RO out BY nosort; EXEC",
        "COMMAND GETKEYS SORT a BY store GET store LIMIT 0 1 STORE b STORE c",
        "COMMAND GETKEYS SORT_RO a GET b*; COMMAND GETKEYS MSET a 1 b 2; COMMAND GETKEYS WATCH a b",
        "COMMAND GETKEYS EVALSHA x 1 a b; COMMAND GETKEYS EVAL x 0; COMMAND GETKEYS ZUNION 2 a",
        "COMMAND GETKEYS GET a b; COMMAND GETKEYS PING a; COMMAND GETKEYS NONE a",
    ].map(str::to_owned));
    let mut clients = [RespClient::to(cluster.at("a")), real];
    for line in lines {
        let [own, real] = clients.each_mut().map(|client| client.ask(&line));
        assert_eq!(own, real, "{line}");
    }
    let described = clients[0].ask("COMMAND INFO sort sort_ro");
    assert!(described.starts_with("[[sort -2 [write] 1 1 1 "), "{described}");
    assert!(described.contains("[sort_ro -2 [readonly] 1 1 1 "), "{described}");
}

#[test]
fn a_home_sorts_a_long_list_for_another_region() {
    let cluster = start();
    define_with_home(&cluster, 0, "async");
    let mut client = RespClient::to(cluster.at("b"));
    let ids: Vec<_> = (0..6_000).map(|id| id.to_string()).collect();
    client.set_up(&format!("RPUSH ids {}; MSET w7 2 w8 1", ids.join(" ")));
    await_reply(&mut client, "SORT ids BY w* DESC LIMIT 0 3 STORE top", "3");
    assert_eq!(client.ask("SORT_RO top BY nosort GET # GET w*"), "[7 2 8 1 999 nil]");
}
