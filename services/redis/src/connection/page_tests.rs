//! The manual's list of commands is generated from the tables that serve them.

use std::collections::BTreeMap;

use tombolo_generated::{assert_current, table};
use tombolo_keyspace::Command;

use super::commands::{COMMANDS, ConnectionCommand};

/// The commands of the connection, with their groups and differences.
const OTHERS: [(&str, &str, &str); 16] = [
    (
        "Keys",
        "flushall",
        "It works like `FLUSHDB` on each database. A transaction or a script cannot call it.",
    ),
    (
        "Transactions",
        "multi exec",
        "The keys must be in one database. `CLIENT REPLY`, `WAIT`, `AUTH`, `HELLO` and subscriptions cannot be queued.",
    ),
    (
        "Transactions",
        "watch",
        "Keys of other databases than the transaction's are checked just before it. For a missing key, the purge of a tombstone can cause or hide a change.",
    ),
    ("Transactions", "discard unwatch", ""),
    (
        "Scripts",
        "evalsha evalsha_ro",
        "Each region remembers its own scripts, until it restarts or needs the room.",
    ),
    ("Scripts", "script", "It has `LOAD`, `EXISTS` and `FLUSH`."),
    ("Pub/sub", "subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe", ""),
    (
        "Pub/sub",
        "pubsub",
        "`NUMSUB` and `SHARDNUMSUB` [count all connected regions](../use-with/redis-cache.md#pubsub). The other subcommands see this region.",
    ),
    (
        "Connection",
        "auth hello",
        "The password is an access token, and the user is ignored. A region without tokens accepts any.",
    ),
    ("Connection", "select quit reset", ""),
    (
        "Connection",
        "client",
        "It [sees this region](../use-with/redis-cache.md#watch-it), and lacks `PAUSE`, `UNPAUSE` and `NO-EVICT ON`.",
    ),
    ("Server", "wait", "It counts the other regions that hold the connection's writes on disk."),
    (
        "Server",
        "info",
        "It has [the fields that are true here](../use-with/redis-cache.md#watch-it).",
    ),
    (
        "Server",
        "config",
        "It has `GET`, `SET` and `RESETSTAT`, for [a few parameters](../use-with/redis-cache.md#watch-it).",
    ),
    (
        "Server",
        "sentinel role",
        "Every region [is a sentinel, and a master while it is ready](../use-with/redis-queues.md#move-clients-with-sentinel).",
    ),
    ("Server", "command", "It has `COUNT`, `GETKEYS`, `INFO` and `LIST`."),
];

#[test]
fn the_redis_commands_page_is_generated() {
    let others = COMMANDS.iter().map(|ConnectionCommand { name, .. }| {
        let lists_it = |names: &str| names.split(' ').any(|listed| listed == *name);
        let (group, _, difference) =
            OTHERS.iter().find(|(_, names, _)| lists_it(names)).expect(name);
        (*name, *group, *difference)
    });
    let of_keys = Command::all().map(|command| (command.name, command.group, command.difference));
    let mut all: Vec<_> = of_keys.chain(others).collect();
    all.sort_unstable();
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let mut differences: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (name, group, difference) in all {
        let name = format!("`{}`", name.to_uppercase());
        groups.entry(group).or_default().push(name.clone());
        differences.entry(difference).or_default().push(name);
    }
    differences.remove("");
    let groups = groups.into_iter().map(|(group, names)| [group.into(), names.join(", ")]);
    let mut differences: Vec<_> =
        differences.into_iter().map(|(text, names)| [names.join(", "), text.into()]).collect();
    differences.sort();
    let text = format!(
        "{}\n## Differences\n\n{}",
        table(["group", "commands"], groups),
        table(["commands", "difference"], differences)
    );
    let source = "shared/keyspace and services/redis";
    assert_current("docs/reference/redis-commands.md", source, &text);
}
