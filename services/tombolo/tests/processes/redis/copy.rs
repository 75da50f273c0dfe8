//! `COPY` reaches another database, even one whose home is elsewhere.

use super::{define_with_home, start};
use crate::support::RespClient;

#[test]
fn a_key_is_copied_to_another_database_with_its_expiry_time() {
    let cluster = start();
    define_with_home(&cluster, 1, "async");
    let mut client = RespClient::to(cluster.at("b"));
    assert_eq!(client.ask("COPY k k DB 1; SET k old; COPY k k DB 1"), "0; OK; 1");
    for (write, read) in [
        ("SET k v PXAT 9000000000001", "GET k"),
        ("HSET k a 1 b 2", "HGETALL k"),
        ("SADD k a b; EXPIRE k 900", "SMEMBERS k"),
        ("ZADD k 0.1 a -inf b", "ZRANGE k 0 -1 WITHSCORES"),
        (&format!("RPUSH k{}", " a b c".repeat(400)), "LRANGE k 0 -1"),
    ] {
        client.set_up(&format!("SELECT 0; DEL k; {write}"));
        assert_eq!(client.ask("COPY k k DB 1; COPY k k DB 1 REPLACE"), "0; 1");
        let [source, destination] =
            [0, 1].map(|database| client.ask(&format!("SELECT {database}; {read}; PEXPIRETIME k")));
        assert_eq!(destination, source);
    }
    assert_eq!(
        client.ask("MULTI; COPY k l DB 1; COPY k l DB 0; EXEC"),
        "OK; QUEUED; QUEUED; [1 ERR a transaction or a script cannot COPY to another database]"
    );
}
