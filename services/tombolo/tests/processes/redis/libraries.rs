//! One region and a real Redis 7.0 get the same random calls of `cjson`, `cmsgpack`, `struct` and `bit`, and must give
//! the same results and errors.
//!
//! In a template, `@NAME@` stands for one choice of its [`rule`]. The calls avoid what C leaves undefined.

use tombolo_resp::Reply;
use tombolo_simulation::Random;

use super::{start_alone, start_redis};
use crate::support::{RespClient, TestSeed};

const ROUNDS: usize = 60;
const CALLS_PER_SCRIPT: usize = 40;

/// `show` describes values exactly. Each call has its own `json`, because Redis would keep the options.
const PRELUDE: &str = "local function show(...)
  local parts = {}
  for i = 1, select('#', ...) do
    local value = select(i, ...)
    if type(value) == 'table' then
      local entries = {}
      local is_ordered = true
      for key, inner in pairs(value) do
        entries[#entries + 1] = show(key, inner)
        -- The place of a table as a key depends on its address.
        if type(key) == 'table' then is_ordered = false end
      end
      parts[i] = '{' .. (is_ordered and table.concat(entries, ';') or #entries) .. '}'
    elseif type(value) == 'number' then parts[i] = string.format('%.17g', value)
    else parts[i] = type(value) .. ':' .. tostring(value) end
  end
  return table.concat(parts, ',')
end
local function nest(levels) return levels == 0 and 1 or {nest(levels - 1)} end
local function list(count) return {('a'):rep(count):byte(1, -1)} end
local function try(call) return show(pcall(call, cjson.new())) end";

const CALLS: &[&str] = &[
    "cjson.encode(@VALUE@)",
    "json.@OPTION@, json.encode(@VALUE@)",
    "json.encode_number_precision(@SMALL@), json.encode({@NUMBER@, @NUMBER@})",
    "json.@OPTION@",
    "cjson.decode('@JSON@')",
    "cjson.decode('@TOKEN@@TOKEN@@TOKEN@')",
    "cjson.decode(('@JSON@'):sub(1, @SMALL@) .. '@TOKEN@')",
    "json.decode_invalid_numbers(false), json.decode('@NUMERAL@')",
    "json.@OPTION@, json.decode('@JSON@')",
    "cmsgpack.pack(@VALUE@, @NUMBER@, @NUMBER@)",
    "cmsgpack.unpack(cmsgpack.pack(@VALUE@, @NUMBER@))",
    "cmsgpack.unpack('@BYTE@@BYTE@@BYTE@@DATA@')",
    "cmsgpack.unpack_one(cmsgpack.pack(1, @VALUE@, 2), @SMALL@)",
    "cmsgpack.unpack_limit(cmsgpack.pack(1, 2, @VALUE@), @SMALL@, @SMALL@)",
    "struct.size('@MODE@@FIELD@@FIELD@@FIELD@')",
    "struct.pack('@MODE@@FIELD@@FIELD@@FIELD@', @EXACT@, @EXACT@, @EXACT@)",
    "struct.pack('@FIELD@@FIELD@', @STRING@)",
    "struct.unpack('@MODE@@FIELD@@FIELD@', 'abcdefghijklm@DATA@', math.abs(@SMALL@))",
    "struct.unpack('h', 'abc', @SMALL@)",
    "struct.unpack('dLc0', struct.pack('dLc0', @NUMBER@, 2, @STRING@))",
    "bit.@BIT@(@NUMBER@, @NUMBER@, @EXACT@)",
    "bit.@BIT@(@VALUE@, @SMALL@)",
    "bit.tohex(@NUMBER@), bit.tohex(@NUMBER@, @SMALL@)",
    "@FUNCTION@()",
    "@FUNCTION@({}, {})",
    "pcall(@FUNCTION@, true)",
];

fn rule(name: &str) -> &'static str {
    match name {
        "SMALL" => "0|1|1|2|2|3|5|9|14|-1|-4|'2'|2.5",
        "EXACT" => {
            "@SMALL@|127|128|255|256|65535|65536|2^31|2^32|2^53|-32|-33|-128|-129|-32768|-32769|-2^31|-2^31-1|-2^63"
        }
        "NUMBER" => {
            "@EXACT@|@EXACT@|@EXACT@/7|0.1|1.5|1e-4|1e-5|1e14|1e14-0.5|123456789012345|1e300|5e-324|1/0|-1/0|tonumber('-0')|tonumber('nan')"
        }
        "STRING" => {
            r#"''|'ab'|'0x10'|'"\\/\0\8\9\10\12\13\31\127'|'é\255'|('a'):rep(31)|('a'):rep(32)|('a'):rep(256)"#
        }
        "KEY" => "1|2|3|10|11|0|-1|1.5|'a'|'id'|'/'",
        "VALUE" => {
            "@NUMBER@|@NUMBER@|@STRING@|true|false|nil|cjson.null|type|@TABLE@|@TABLE@|@TABLE@|@TABLE@"
        }
        "TABLE" => {
            "{}|{@VALUE@}|{@VALUE@, @VALUE@, @VALUE@}|{[@KEY@] = @VALUE@}|{[@KEY@] = @VALUE@, [@KEY@] = 1}|{[true] = 1}|nest(16)|list(15)|list(16)"
        }
        "SWITCH" => "true|false|'on'|'off'|'null'|nil|1|{}",
        "OPTION" => {
            "encode_sparse_array(@SWITCH@, @SMALL@, @SMALL@)|encode_sparse_array(true)|encode_max_depth(@SMALL@)|decode_max_depth(@SMALL@)|encode_keep_buffer(@SWITCH@)|encode_invalid_numbers(@SWITCH@)|decode_invalid_numbers(@SWITCH@)"
        }
        "NUMERAL" => {
            "0|-0|12|-1.5e3|1E+2|1e|1.|-.5|.5|-|+|+1|007|0x1f|0x|-0X.8p1|1e999|inf|-Infinity|NaN|-nan|in|9007199254740993"
        }
        "TEXT" => {
            r#"|a|a|é\255|\1|\0|\\n\\/\\"\\b|\\u00e9|\\u0000|\\ud83d\\uDE00|\\ud83d|\\ude00|\\u+123|\\x"#
        }
        "JSON" => {
            r#"@NUMERAL@|1|"@TEXT@@TEXT@"|true|false|null|[]|{}|[@JSON@]|[ @JSON@,\n@JSON@]|{"a":@JSON@}|{"@TEXT@" : @JSON@, "a":@JSON@}"#
        }
        "TOKEN" => r#"@JSON@|[|]|{|}|,|:|"|"a"| |\000|\012|x|tru"#,
        "BYTE" => {
            r"\0|\0|\1|\2|\128|\129|\146|\161|\192|\193|\195|\196|\202|\203|\205|\207|\208|\210|\211|\217|\218|\219|\220|\221|\222|\223|\255"
        }
        "DATA" => r"|@BYTE@|\0\1@BYTE@@BYTE@|@BYTE@\1\2\3\4\5\6\7\8\0",
        "MODE" => "||<|>|>|!|>!2|!4 |!3",
        "FIELD" => "b|B|h|H|l|L|T|i|I|i3|I7|I16|f|d|x|c|c2|Bc0|s|@MODE@|@FAULT@",
        "FAULT" => "i33|c9999999999|z|=",
        "BIT" => "tobit|bnot|bswap|band|bor|bxor|lshift|rshift|arshift|rol|ror",
        "FUNCTION" => {
            "cjson.encode|cjson.decode|json.encode_max_depth|cmsgpack.pack|cmsgpack.unpack|cmsgpack.unpack_limit|struct.pack|struct.unpack|struct.size|bit.tohex|bit.@BIT@"
        }
        _ => panic!("no rule {name}"),
    }
}

fn expand(random: &mut Random, choices: &[&str]) -> String {
    let choice = choices[usize::try_from(random.below(choices.len() as u64)).unwrap()];
    let mut text = String::new();
    for (nth, part) in choice.split('@').enumerate() {
        if nth % 2 == 0 {
            text += part;
        } else {
            text += &expand(random, &rule(part).split('|').collect::<Vec<_>>());
        }
    }
    text
}

/// Returns the result of each call, with escapes.
fn results(client: &mut RespClient, calls: &[String]) -> Vec<String> {
    let tries: Vec<_> =
        calls.iter().map(|call| format!("try(function(json) return {call} end)")).collect();
    let script = format!("{PRELUDE} return {{{}}}", tries.join(",\n"));
    client.send(&[vec!["EVAL_RO", &script, "0"]]).unwrap();
    let escaped = |result| match result {
        Reply::Bulk(text) => text.escape_ascii().to_string(),
        other => panic!("{other:?}"),
    };
    match client.receive().unwrap() {
        Reply::Array(results) => results.into_iter().map(escaped).collect(),
        other => panic!("{other:?} from {script}"),
    }
}

#[test]
fn the_libraries_of_lua_answer_as_in_redis() {
    let seed = TestSeed::of("the_libraries_of_lua_answer_as_in_redis", 71);
    let cluster = start_alone(&|_| {});
    let (_redis, _, real) = start_redis(cluster.folder(), &[]);
    let mut clients = [RespClient::to(cluster.at("a")), real];
    let mut random = Random::new(seed.get());
    for _ in 0..ROUNDS {
        let calls: Vec<_> = (0..CALLS_PER_SCRIPT).map(|_| expand(&mut random, CALLS)).collect();
        let [own, real] = clients.each_mut().map(|client| results(client, &calls));
        for (nth, call) in calls.iter().enumerate() {
            assert_eq!(own[nth], real[nth], "Redis is on the right, for {call}");
        }
    }
}
