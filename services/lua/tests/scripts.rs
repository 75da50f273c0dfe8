//! Scripts answer as in Redis 7.0, share nothing, and stay within their limits.
#![cfg(test)]

use std::cell::Cell;
use std::time::Duration;

use tombolo_lua::{LuaLimits, Stop, check, run, sha1_hex};
use tombolo_resp::{Bytes, Protocol, Reply};

const LIMITS: LuaLimits =
    LuaLimits { steps: 100_000, memory_bytes: 1 << 20, time: Duration::MAX, thread_clock: None };

fn bytes(text: &str) -> Bytes {
    text.as_bytes().into()
}

fn eval(source: &str, limits: LuaLimits) -> Result<Reply, Stop> {
    let call = &mut |words: Vec<Bytes>| match &*words[0] {
        b"stop" => None,
        b"fail" => Some(Reply::error("MY fault")),
        b"map" => Some(Reply::Map(vec![Reply::bulk("a"), Reply::Double(1.5)])),
        _ => Some(Reply::Array(words.into_iter().map(Reply::Bulk).collect())),
    };
    let lack = &|name: &str| Some(format!("{name} is not supported"));
    run(&bytes(source), &[bytes("k")], &[bytes("v")], limits, call, lack)
}

fn wire(source: &str) -> String {
    let mut out = Vec::new();
    eval(source, LIMITS).expect(source).encode(Protocol::Resp3, &mut out);
    String::from_utf8_lossy(&out).replace("\r\n", "|").replace(&sha1_hex(source.as_bytes()), "SHA")
}

#[test]
fn values_convert_as_in_redis() {
    for (source, expected) in [
        ("return {true, false, 1.9, {ok='a'}, {set={a=1}}, nil, 1}", "*5|:1|_|:1|+a|~1|$1|a|"),
        ("return redis.call(KEYS[1], ARGV[1], 0.1)", "*3|$1|k|$1|v|$19|0.10000000000000001|"),
        ("redis.setresp(3) return {redis.call('map'), false}", "*2|%1|$1|a|,1.5|#f|"),
        ("return redis.call('map')", "*2|$1|a|$3|1.5|"),
        ("return {pcall(redis.call, 'fail')}", "*2|_|$8|MY fault|"),
        ("return {xpcall(error, type)}", "*2|_|$3|nil|"),
        ("return select('#', pcall(unpack, {}, 1, 99)), unpack({}, 1, 99)", ":100|"),
        ("return redis.pcall('fail')", "-MY fault|"),
        ("return redis.error_reply('a')", "-ERR a|"),
        ("return redis.sha1hex('')", "$40|da39a3ee5e6b4b0d3255bfef95601890afd80709|"),
        ("#!lua flags=allow-oom\nredis.log(0, 'a', 1)", "_|"),
    ] {
        assert_eq!(wire(source), expected, "{source}");
    }
}

#[test]
fn a_runtime_error_names_the_script_and_line() {
    for (source, line) in [
        ("error('a')", "ERR user_script:1: a"),
        ("error()", "ERR nil"),
        ("redis.call('fail')", "MY fault"),
        ("redis.call({})", "ERR Lua redis lib command arguments must be strings or integers"),
        ("x = 1", "ERR user_script:1: Attempt to modify a readonly table"),
        (
            "dofile()",
            "ERR user_script:1: Script attempted to access nonexistent global variable 'dofile'",
        ),
        ("return cmsgpack.unpack('\\145')", "ERR user_script:1: Missing bytes in input."),
        ("load()", "ERR user_script:1: The Lua global 'load' is not supported"),
        ("redis.debug()", "ERR user_script:1: The Lua function 'redis.debug' is not supported"),
        ("redis.nothing()", "ERR user_script:1: attempt to call field 'nothing' (a nil value)"),
        ("table.sort({{}, {}})", "ERR user_script:1: attempt to compare two table values"),
        ("local function f() table.sort({1, 2}, f) end f()", "ERR C stack overflow"),
    ] {
        assert_eq!(wire(source), format!("-{line} script: SHA, on @user_script:1.|"));
    }
}

#[test]
fn check_compiles_text_and_runs_nothing() {
    let checked = |source| check(&bytes(source), LIMITS);
    let syntax = "ERR Error compiling script (new function): user_script:1: unexpected symbol near";
    assert_eq!(checked("error()"), Ok(()));
    assert_eq!(checked("return +"), Err(format!("{syntax} '+'")));
    assert_eq!(checked("\x1bLua"), Err(format!("{syntax} 'char(27)'")));
    assert_eq!(checked("#!js\n"), Err("ERR Unexpected engine in script shebang: #!js".into()));
}

#[test]
fn rewritten_functions_agree_with_lua() {
    let source = include_str!("library.lua");
    let expected: Vec<String> = mlua::Lua::new().load(source).call(()).unwrap();
    let limits = LuaLimits { steps: u64::MAX, memory_bytes: usize::MAX, ..LIMITS };
    let lines = match eval(source, limits) {
        Ok(Reply::Array(lines)) => lines,
        other => panic!("{other:?}"),
    };
    for (line, expected) in lines.iter().zip(&expected) {
        assert_eq!(*line, Reply::bulk(expected), "{expected}");
    }
    assert_eq!(lines.len(), expected.len());
}

#[test]
fn shared_tables_cannot_change() {
    let tables = "_G redis string table math cjson cmsgpack struct bit rawget(_G,'bit') \
        getmetatable(_G) getmetatable('') getmetatable('').__index rawget(getmetatable(''),'__index')";
    for table in tables.split(' ') {
        for write in [
            "t[1] = 1",
            "rawset(t, 1, 1)",
            "table.insert(t, 1)",
            "setmetatable(t, {})",
            "getmetatable(t).__index = {}",
        ] {
            let source = format!("local t = {table} return (pcall(function() {write} end))");
            assert_eq!(wire(&source), "_|", "{source}");
        }
    }
    assert_eq!(wire("KEYS[2] = 1 return type(('').dump)"), "$3|nil|");
    assert_eq!(wire("return #KEYS"), ":1|");
}

#[test]
fn a_script_cannot_catch_a_stop() {
    for (body, stop) in [
        ("while true do end", Stop::Steps),
        ("('a'):rep(40):find(('a*'):rep(40) .. 'b')", Stop::Steps),
        ("('a'):rep(1e5):find(('a'):rep(99) .. 'b', 1, true)", Stop::Steps),
        ("table.insert({}, -2^31, 1)", Stop::Steps),
        ("table.sort({('a'):rep(7000):byte(1, -1)})", Stop::Steps),
        ("('a'):rep(2^31)", Stop::Memory),
        ("local s = ('a'):rep(2e5) redis.pcall(s, s, s, s, s, s)", Stop::Memory),
        (
            "local t = {('a'):rep(1e4)} for i = 1, 40 do t = {t, t} end cjson.encode(t)",
            Stop::Memory,
        ),
        ("local t = {('a'):rep(1e4)} t[2] = t t[3] = t cmsgpack.pack(t)", Stop::Memory),
        ("local s = ('a'):rep(2e5) struct.pack('ssssss', s, s, s, s, s, s)", Stop::Memory),
        ("cjson.decode('[' .. ('{},'):rep(4e4))", Stop::Memory),
        ("redis.pcall('stop')", Stop::Host),
    ] {
        for call in ["f()", "pcall(pcall, f)", "xpcall(f, f)", "xpcall(error, f)"] {
            let source = format!("local function f() {body} end {call}");
            assert_eq!(eval(&source, LIMITS), Err(stop), "{source}");
            assert_eq!(wire("return #('a'):rep(2e5) + #(''):rep(2^31)"), ":200000|");
        }
    }
    assert_eq!(
        eval("while 1 do end", LuaLimits { time: Duration::ZERO, ..LIMITS }),
        Err(Stop::Time)
    );
}

#[test]
fn only_the_time_in_which_its_thread_runs_counts_against_a_script() {
    thread_local! {
        static THREAD_TIME: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    }
    // All of this time has elapsed before the first instruction.
    let time = Duration::from_nanos(1);
    let limits = LuaLimits { time, thread_clock: Some(|| THREAD_TIME.get()), ..LIMITS };
    let source = bytes("redis.call('work') for i = 1, 1000 do end return 1");
    for (work, result) in [(Duration::ZERO, Ok(Reply::Integer(1))), (time, Err(Stop::Time))] {
        let call = &mut |_| {
            THREAD_TIME.set(THREAD_TIME.get() + work);
            Some(Reply::OK)
        };
        assert_eq!(run(&source, &[], &[], limits, call, &|_| None), result);
    }
}

/// CVE-2025-49844 is a fault in Lua's parser, which a script can reach only by compiling code.
#[test]
fn a_script_has_no_way_to_compile_code() {
    for name in "load loadstring loadfile dofile require module package debug getfenv setfenv collectgarbage".split(' ') {
        assert_eq!(wire(&format!("return type(rawget(_G, '{name}'))")), "$3|nil|", "{name}");
        assert_eq!(wire(&format!("return (pcall(function() return {name} end))")), "_|", "{name}");
    }
    for dump in ["string.dump", "('').dump", "getmetatable('').__index.dump"] {
        assert_eq!(wire(&format!("return type({dump})")), "$3|nil|", "{dump}");
    }
    // The metatable of the globals leads to no other table of them.
    assert_eq!(wire("return type(getmetatable(_G).__index)"), "$3|nil|");
}

#[test]
fn the_host_can_end_a_script_that_needs_what_only_redis_has() {
    let eval = |source: &str| run(&bytes(source), &[], &[], LIMITS, &mut |_| None, &|_| None);
    for body in
        ["coroutine.running()", "local f = string.dump f()", "redis.set_repl(redis.REPL_AOF)"]
    {
        for call in ["f()", "pcall(pcall, f)", "xpcall(f, type)", "xpcall(error, f)"] {
            let source = format!("local function f() {body} end {call}");
            assert_eq!(eval(&source), Err(Stop::Host), "{source}");
        }
    }
    assert_eq!(eval("return redis.acl_check_cmd and 1 or 2"), Ok(Reply::Integer(2)));
}

#[test]
fn compilation_costs_steps() {
    let source = format!("return 1{}", " or 1".repeat(10_000));
    assert_eq!(eval(&source, LuaLimits { steps: 1000, ..LIMITS }), Err(Stop::Steps));
}

#[test]
fn any_memory_limit_gives_the_result_or_a_stop() {
    for memory_bytes in (0..40_000).step_by(61) {
        let source =
            format!("return #redis.call(unpack({{('a'):rep(99):byte(1, -1)}})) --{memory_bytes}");
        let result = eval(&source, LuaLimits { memory_bytes, ..LIMITS });
        assert!(matches!(result, Ok(Reply::Integer(99)) | Err(Stop::Memory)), "{result:?}");
    }
}

#[test]
fn a_result_has_a_bounded_depth_and_size() {
    let deepest = "*1|".repeat(Reply::DEPTH_MAX) + "-ERR reached lua stack limit|";
    assert_eq!(wire("local t = {} t[1] = t return t"), deepest);
    assert_eq!(eval("local t = {} t[1], t[2] = t, t return t", LIMITS), Err(Stop::Memory));
}

#[test]
fn unpack_gives_at_most_7999_values() {
    assert_eq!(wire("return select('#', unpack({}, 1, 7999))"), ":7999|");
    // The hook must cope with a full stack, at whichever instruction it runs.
    for idle in 0..16 {
        let source = format!(
            "local t = {{}} for i = 1, 7999 do t[i] = i end for i = 1, {idle} do end
            return select(2, pcall(redis.call, 'a', 'b', unpack(t)))[8001]"
        );
        let limits = LuaLimits { memory_bytes: 8 << 20, ..LIMITS };
        assert_eq!(eval(&source, limits), Ok(Reply::bulk("7999")));
    }
    for range in ["1, 8000", "-2^31, 2^31 - 1", "0, 1/0"] {
        let line =
            "-ERR user_script:1: too many results to unpack script: SHA, on @user_script:1.|";
        assert_eq!(wire(&format!("unpack({{}}, {range})")), line);
    }
}

#[test]
fn the_libraries_pay_a_step_for_each_value() {
    for source in [
        "local t = {} for i = 1, 40 do t = {t, t} end cjson.encode(t)",
        "cjson.encode_sparse_array(false, 0) cjson.encode({[2^30] = 1})",
        "cjson.decode('[' .. ('1,'):rep(2000))",
        "local t = {} for i = 1, 9 do t[i] = t end cmsgpack.pack(t)",
        r"cmsgpack.unpack('\221\255\255\255\255' .. ('\192'):rep(2000))",
        "struct.size((' '):rep(2000))",
    ] {
        assert_eq!(eval(source, LuaLimits { steps: 1500, ..LIMITS }), Err(Stop::Steps), "{source}");
    }
}

#[test]
fn the_options_of_cjson_end_with_their_script() {
    let third = "return cjson.encode(1 / 3)";
    assert_eq!(wire(&format!("cjson.encode_number_precision(2) {third}")), "$4|0.33|");
    assert_eq!(
        wire(&format!("cjson.new().encode_number_precision(3) {third}")),
        "$16|0.33333333333333|"
    );
}

#[test]
fn the_libraries_bound_nesting_and_the_number_of_values() {
    let deep = "cjson.encode_max_depth(1e9) cjson.decode_max_depth(1e9)";
    for (body, most, error) in [
        ("local t = 1 for i = 1, n do t = {a = t} end cjson.encode(t)", 1500, "excessive nesting"),
        ("cjson.decode(('['):rep(n) .. (']'):rep(n))", 1500, "too many nested"),
        (r"cmsgpack.unpack(('\160'):rep(3999) .. ('\129\160'):rep(n) .. 1)", 1500, "nests more"),
        (r"cmsgpack.unpack(('\160'):rep(n))", 4000, "use unpack_one"),
        ("struct.unpack(('c'):rep(n), ('a'):rep(n))", 4000, "too many results"),
    ] {
        assert_eq!(wire(&format!("{deep} local n = {most} {body}")), "_|", "{body}");
        let reply = wire(&format!("{deep} local n = {most} + 1 {body}"));
        assert!(reply.contains(error), "{reply}");
    }
}

#[test]
fn a_library_that_lacks_memory_stops_the_script() {
    for memory_bytes in (0..16_000).step_by(37) {
        let source = format!(
            "local packed = cmsgpack.pack(cjson.new().decode('[[{memory_bytes}], {{}}]'))
            return select(2, pcall(cjson.encode, {{cmsgpack.unpack(packed), type}}))"
        );
        let expected = Reply::bulk("Cannot serialise function: type not supported");
        let result = eval(&source, LuaLimits { memory_bytes, ..LIMITS });
        assert!(result == Ok(expected) || result == Err(Stop::Memory), "{result:?}");
    }
}
