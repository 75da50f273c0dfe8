//! A script that fails for lack of something that Redis has writes nothing. Other errors keep its writes.

use core::fmt::Write as _;

use tombolo_resp::Reply;

use super::{await_reply, define_with_home, start, start_alone, start_redis};
use crate::support::RespClient;

const LACKING: &str = "is not supported in scripts; nothing was written by this script";

/// Lists the globals of a script, and the members of those that are tables.
const NAMES: &str = "local names = {}
for name, value in pairs(_G) do
  names[#names + 1] = name
  if type(value) == 'table' and name ~= '_G' then
    for member in pairs(value) do names[#names + 1] = name .. '.' .. member end
  end
end
return names";

/// Lists the commands that a script may call, with some subcommand other than `HELP` if they have any.
const COMMANDS: &str = "local function is_callable(command)
  for _, flag in ipairs(command[3]) do if flag.ok == 'noscript' then return false end end
  for _, subcommand in ipairs(command[10]) do
    if is_callable(subcommand) and not subcommand[1]:find('|help') then return true end
  end
  return #command[10] == 0
end
local names = {}
for _, command in ipairs(redis.call('COMMAND')) do
  if is_callable(command) then names[#names + 1] = command[1] end
end
return names";

fn list(client: &mut RespClient, script: &str) -> Vec<String> {
    client.send(&[vec!["EVAL", script, "0"]]).unwrap();
    let names = client.next_text();
    assert!(names.starts_with('['), "{names}");
    names.trim_matches(['[', ']']).split(' ').map(str::to_owned).collect()
}

/// Runs a script on a list of one job. Returns its reply, and whether the job is still there.
fn run_on_job(client: &mut RespClient, script: &str) -> (String, bool) {
    client.set_up("DEL jobs; RPUSH jobs job");
    client.send(&[vec!["EVAL", script, "0"]]).unwrap();
    (client.next_text(), client.ask("LLEN jobs") == "1")
}

fn after_pop(rest: &str) -> String {
    format!("redis.call('LPOP', 'jobs') {rest}")
}

#[test]
fn a_script_has_all_that_redis_offers_or_writes_nothing() {
    let cluster = start_alone(&|_| {});
    let (_redis, _, mut real) = start_redis(cluster.folder(), &[]);
    let mut own = RespClient::to(cluster.at("a"));
    let mut scripts = Vec::new();
    // In Redis the first is internal, and the second only raises an error.
    let unusable = ["__redis__err__handler", "table.setn"];
    for name in list(&mut real, NAMES).iter().filter(|name| !unusable.contains(&name.as_str())) {
        scripts.push(format!("if {name} == nil then {name}() end return 'present'"));
    }
    for name in list(&mut real, COMMANDS) {
        if tombolo_keyspace::Command::find(name.as_bytes()).is_none() {
            scripts.push(format!("redis.call('{name}')"));
        }
    }
    assert!(scripts.contains(&"redis.call('geoadd')".to_owned()));
    for script in scripts {
        let (reply, is_kept) = run_on_job(&mut own, &after_pop(&script));
        assert!(reply == "present" || is_kept && reply.contains(LACKING), "{script}: {reply}");
    }
}

#[test]
fn a_script_can_catch_a_lack_only_before_it_writes() {
    let cluster = start_alone(&|_| {});
    let mut client = RespClient::to(cluster.at("a"));
    for (attempt, name) in [
        ("pcall(function() return loadstring('') end)", "The Lua global 'loadstring'"),
        ("pcall(redis.acl_check_cmd, 'GET')", "The Lua function 'redis.acl_check_cmd'"),
        ("redis.pcall('geoadd', 's')", "The command 'GEOADD'"),
    ] {
        let refused = (format!("ERR {name} {LACKING}"), true);
        assert_eq!(run_on_job(&mut client, &after_pop(attempt)), refused);
        let fallback = format!("{attempt} return redis.call('LPOP', 'jobs')");
        assert_eq!(run_on_job(&mut client, &fallback), ("job".to_owned(), false));
    }
    let passed_on = format!("local reply = redis.pcall('DUMP', 's') {}", after_pop("return reply"));
    let refused = (format!("ERR The command 'DUMP' {LACKING}"), true);
    assert_eq!(run_on_job(&mut client, &passed_on), refused);
    for probe in ["rawget(_G, 'coroutine')", "select(2, pcall(function() return coroutine end))"] {
        let script = format!("local threads = {probe} {}", after_pop("return threads.running()"));
        let (reply, is_kept) = run_on_job(&mut client, &script);
        assert!(is_kept && reply.ends_with(&format!("'coroutine' {LACKING})")), "{reply}");
    }
}

#[test]
fn other_errors_keep_a_script_s_writes_as_in_redis() {
    let cluster = start_alone(&|_| {});
    let (_redis, _, real) = start_redis(cluster.folder(), &[]);
    for mut client in [RespClient::to(cluster.at("a")), real] {
        for rest in [
            "error('mine')",
            "return redis.error_reply('mine')",
            "if not redis.acl_check_cmd then error('mine') end error('mine')",
            "nothing()",
            "os.time()",
            "redis.nothing()",
            "redis.set_repl(9)",
            "redis.call('NOTHING')",
            "redis.call('GET')",
            "redis.call('MULTI')",
            "redis.call('SET', 'k', 'v', 'NOTHING')",
        ] {
            let (reply, is_kept) = run_on_job(&mut client, &after_pop(rest));
            assert!(reply.starts_with("ERR") && !is_kept, "{rest}: {reply}");
        }
    }
}

#[test]
fn the_commands_around_such_a_script_keep_their_writes() {
    let cluster = start_alone(&|_| {});
    let [mut client, mut subscriber] = [cluster.at("a"); 2].map(RespClient::to);
    assert!(matches!(subscriber.call("SUBSCRIBE news"), Reply::Array(_)));
    let refusal = format!("ERR The Lua global 'load' {LACKING}");
    let eval = |command: &str| format!("EVAL redis.call('INCR','n')redis.call({command})load() 0");
    for command in ["'SET','new',1", "'FLUSHDB'"] {
        assert_eq!(
            client.ask(&format!("SET n 1; MULTI; INCR n; {}; INCR n; EXEC", eval(command))),
            format!("OK; OK; QUEUED; QUEUED; QUEUED; [2 {refusal} 3]")
        );
    }
    let publishing = eval("'PUBLISH','news','void'");
    assert_eq!(
        client.ask(&format!("INCR n; {publishing}; INCR n; PUBLISH news real; KEYS *")),
        format!("4; {refusal}; 5; 1; [n]")
    );
    assert_eq!(subscriber.next_text(), "[message news real]");
    assert_eq!(
        client.ask(&format!("MULTI; INCR n; {publishing}; EXEC; GET n")),
        format!("OK; QUEUED; QUEUED; [6 {refusal}]; 6")
    );
}

#[test]
fn a_transaction_counts_and_forwards_a_repeated_script_once() {
    let cluster = start();
    define_with_home(&cluster, 0, "async");
    let mut client = RespClient::to(cluster.at("b"));
    let source = format!("return(redis.call('INCR','n'))--{}", "x".repeat(200_000));
    let digest = client.ask(&format!("SCRIPT LOAD {source}"));
    let calls = format!("EVALSHA {digest} 0; ").repeat(100);
    let replies = client.ask(&format!("MULTI; {calls}EXEC"));
    assert!(replies.ends_with(" 99 100]"), "{replies}");
}

#[test]
fn a_forwarded_script_travels_as_its_digest() {
    let mut cluster = start();
    define_with_home(&cluster, 0, "async");
    let mut client = RespClient::to(cluster.at("b"));
    // These digits do not compress.
    let mut source = "return(redis.call('INCR','n'))--".to_owned();
    for nth in 1..=2_500_u64 {
        write!(source, "{:x}", nth.wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_pow(3)).unwrap();
    }
    let digest = client.ask(&format!("SCRIPT LOAD {source}"));
    let call = format!("EVALSHA {digest} 0");
    // The home lacks the script, so it must not run the commands before it either.
    assert_eq!(client.ask(&format!("INCR n; {call}; INCR n")), "1; 2; 3");

    let at_home =
        RespClient::to(cluster.at("a")).ask(&format!("SCRIPT EXISTS {digest}; SCRIPT FLUSH"));
    assert_eq!(at_home, "[0]; OK");
    let sent_bytes = || cluster.at("b").metric("tombolo_link_sent_bytes_total{peer=\"a\"}");
    let before = sent_bytes();
    for n in (4..104).step_by(2) {
        assert_eq!(client.ask(&call), n.to_string());
        assert_eq!(client.ask(&format!("EVAL {source} 0")), (n + 1).to_string());
    }
    let bytes_per_call = (sent_bytes() - before) / 100.0;
    assert!(0.0 < bytes_per_call && bytes_per_call < 2_000.0, "{bytes_per_call} bytes");

    cluster.at_mut("a").restart();
    await_reply(&mut client, "DEL nothing", "0");
    let replies = client.ask(&format!("MULTI; INCR n; {call}; {call}; EXEC"));
    assert_eq!(replies, "OK; QUEUED; QUEUED; QUEUED; [104 105 106]");
}
