//! Templates yield random requests whose replies do not depend on time.
//!
//! In a template, `a|b` is a choice, `a,b` are two arguments, `a~` is optional and `a...` repeats.
//! A word in capitals stands for its [`rule`]. In an argument, `%` stands for the byte 255.

use tombolo_simulation::Random;

pub(super) type RequestWords = Vec<Vec<u8>>;

/// These keep the keys filled.
const WRITES: &[&str] = &[
    "set STRING VALUE",
    "hset|hmset HASH NAME,VALUE...",
    "sadd SET NAME...",
    "zadd ZSET SCORE,NAME...",
    "lpush|rpush LIST NAME...",
    "zadd lexical 0,NAME...",
    "xadd STREAM 1-*|2-*|2-*|ID NAME,VALUE...",
    "xgroup create STREAM GROUP 0|0|$|ID mkstream~ entriesread,INDEX~",
    "xreadgroup group GROUP CONSUMER count,1|count,2|noack~ streams STREAM >",
];

/// These may also lose, gain or change an argument.
const SPOILABLE: &[&str] = &[
    "get|getdel|strlen|incr|decr STRING",
    "append|getset|setnx STRING VALUE",
    "incrby|decrby STRING INDEX|VALUE",
    "set STRING VALUE nx|Xx|get|keepttl|exat,SECONDS|pxat,MS...",
    "getex STRING persist|exat,SECONDS|pxat,MS|pxat,1~ persist|get|pxat,MS~",
    "getrange|substr STRING INDEX INDEX",
    "getbit BITMAP OFFSET",
    "setbit BITMAP OFFSET 0|1|1",
    "bitcount,BITMAP|bitpos,BITMAP,0|bitpos,BITMAP,1 INDEX|INDEX,INDEX|INDEX,OFFSET~ bit|byte~",
    "bitop and|or|xor|not BITMAP BITMAP BITMAP~",
    "bitfield|bitfield|bitfield_ro BITMAP FIELD...",
    "mset|msetnx STRING,VALUE...",
    "mget|exists|touch|del|unlink KEY KEY~",
    "type|persist|expiretime|pexpiretime KEY",
    "expireat KEY SECONDS|SECONDS|-5 nx|xx|gt|lt~ xx|gt~",
    "pexpireat KEY MS nx|xx|gt|lt~",
    "rename|renamenx KEY KEY",
    "copy KEY KEY replace|db,0|db,16~ replace~",
    "lcs STRING STRING len|idx|idx~ withmatchlen|len~ minmatchlen,INDEX~",
    "keys PATTERN",
    "dbsize|randomkey|time|ping|echo,VALUE|publish,NAME,VALUE|spublish,NAME,VALUE",
    "hget|hexists|hstrlen HASH NAME",
    "hmget|hdel HASH NAME...",
    "hgetall|hkeys|hvals|hlen HASH",
    "hset|hsetnx HASH NAME VALUE",
    "hincrby HASH NAME INDEX|VALUE",
    "hrandfield HASH INDEX|INDEX,withvalues~",
    "scard|smembers SET",
    "sismember|smismember|srem SET NAME NAME~",
    "sdiff|sinter|sunion SET...",
    "sdiffstore|sinterstore|sunionstore SET SET...",
    "sintercard 1,SET|2,SET,SET|INDEX,SET limit,INDEX~",
    "smove SET SET NAME",
    "srandmember SET INDEX~",
    "zadd ZSET nx|xx|gt|lt|ch|incr... SCORE,NAME SCORE,NAME~",
    "zunion|zinter|zdiff|zintercard INPUTS withscores|limit,INDEX~",
    "zunionstore|zinterstore|zdiffstore ZSET INPUTS withscores~",
    "zincrby ZSET SCORE NAME",
    "zcard|zpopmin|zpopmax ZSET INDEX~",
    "zscore|zrank|zrevrank ZSET NAME",
    "zmscore|zrem ZSET NAME...",
    "zrandmember ZSET INDEX|INDEX,withscores~",
    "zcount|zremrangebyscore ZSET BOUND BOUND",
    "zremrangebyrank ZSET INDEX INDEX",
    "zrange|zrevrange|zrangestore,ZSET ZSET INDEX INDEX rev|LIMIT~ withscores~",
    "zrange|zrangestore,ZSET ZSET BOUND BOUND byscore rev~ LIMIT~ withscores~",
    "zrangebyscore|zrevrangebyscore ZSET BOUND BOUND LIMIT~ withscores~",
    "zlexcount|zremrangebylex lexical WORD WORD",
    "zrangebylex|zrevrangebylex lexical WORD WORD LIMIT~",
    "zrange|zrangestore,ZSET lexical WORD WORD bylex rev~ LIMIT|withscores~",
    "zmpop|bzmpop,TIMEOUT 1,ZSET|2,ZSET,ZSET|INDEX,ZSET min|max count,INDEX~",
    "bzpopmin|bzpopmax ZSET... TIMEOUT",
    "lpushx|rpushx LIST NAME...",
    "llen|lpop|rpop|lindex LIST INDEX~",
    "lrange|ltrim LIST INDEX,INDEX|0,-1",
    "lset|lrem LIST INDEX NAME",
    "linsert LIST before|after NAME NAME",
    "lpos LIST NAME rank,INDEX~ count,INDEX~ maxlen,INDEX~",
    "lmove|blmove LIST LIST left|right left|right TIMEOUT~",
    "rpoplpush|brpoplpush LIST LIST TIMEOUT~",
    "lmpop|blmpop,TIMEOUT 1,LIST|2,LIST,LIST|INDEX,LIST left|right count,INDEX~",
    "blpop|brpop LIST... TIMEOUT",
    "xadd STREAM nomkstream~ TRIM~ 2-*|ID NAME VALUE",
    "xtrim STREAM TRIM limit,INDEX~",
    "xlen STREAM",
    "xdel|xsetid STREAM ID",
    "xrange|xrevrange STREAM EDGE EDGE count,INDEX~",
    "xread count,INDEX|noack~ streams STREAM,ID|STREAM,STREAM,0,$|STREAM,>",
    "xreadgroup group GROUP CONSUMER count,INDEX~ streams STREAM,0|STREAM,STREAM,>,ID|STREAM,$",
    "xack STREAM GROUP ID...",
    "xpending STREAM GROUP -,+,20|EDGE,EDGE,INDEX|-,+,20,CONSUMER~",
    "xclaim STREAM GROUP CONSUMER 0|0|9000000 ID... force|justid|retrycount,INDEX|lastid,ID...",
    "xautoclaim STREAM GROUP CONSUMER 0|0|9000000 EDGE count,INDEX~ justid~",
];

/// Other arguments would make these depend on time, chance, precision or a limit.
const EXACT: &[&str] = &[
    "setex|psetex timed LIFE VALUE",
    "set,timed,VALUE|getex,timed ex|px LIFE",
    "expire|pexpire timed LIFE nx|xx~",
    "ttl|pttl timed",
    "memory usage KEY samples,INDEX|x~",
    "set,float|incrbyfloat,float|hset,floats,a|hincrbyfloat,floats,a 1|-0.5|.25|3e2|inf|x",
    "pfadd COUNTED VALUE~ VALUE~",
    "pfcount|pfmerge COUNTED...",
    "del|strlen|type COUNTED",
    "getrange COUNTED 16 -1",
    "rename|pfcount,KEY COUNTED COUNTED",
    "setrange STRING INDEX VALUE",
    "zunion|zinter 2 INPUT INPUT weights,WEIGHT,WEIGHT~ AGGREGATE~ withscores",
    "zunionstore|zinterstore ZSET 2 INPUT INPUT AGGREGATE~ weights,WEIGHT,WEIGHT~",
    "set STRING abcabba|cbabacab|text,get|banana",
    "spop SET 0|1000|-1|x",
    "scan|hscan,HASH|sscan,SET|zscan,ZSET 0|0|0|x count 1000|1000|0 match,PATTERN~ type,set~",
    "eval|eval_ro return{KEYS[1];ARGV[1]} INDEX KEY...",
    "xsetid STREAM ID entriesadded,INDEX~ maxdeletedid,ID~",
    "xgroup destroy,STREAM,GROUP|setid,STREAM,GROUP,EDGE|setid,STREAM,GROUP,$,entriesread,INDEX",
    "xgroup createconsumer|delconsumer STREAM GROUP CONSUMER",
    "xinfo groups,STREAM|consumers,STREAM,GROUP",
    "xinfo stream STREAM full|full,count,INDEX|x~",
    "flushdb async|x|sync,x|x,x",
    "sort|sort_ro|sort_ro LIST|ZSET|SET|KEY alpha~ desc|asc~ LIMIT|x|limit,1~ get,#|get,*|get,h*->a~",
    "sort LIST|ZSET|SET alpha|by,none~ desc~ LIMIT~ get,#|get,s*~ store,LIST|store,KEY",
];

fn rule(name: &str) -> Option<&'static str> {
    Some(match name {
        "KEY" => "s|s%|e|h|.|m|m:é|z|z*|l|l\r\n||..|\u{fffd}",
        "STRING" => "s|s|s%||KEY",
        "BITMAP" => "bits|bits|STRING",
        "OFFSET" => "0|1|6|7|8|13|1020|1023|1024|3000",
        "FIELD" => {
            "get,PLACE|set,PLACE,NUMBER|incrby,PLACE,NUMBER|set,u1,OFFSET,INDEX|overflow,MODE"
        }
        "PLACE" => "u1,OFFSET|i1,OFFSET|u4,#3|i5,OFFSET|u16,#1|u63,OFFSET|i64,OFFSET",
        "NUMBER" => "INDEX|INDEX|70000|9223372036854775807|-4000000000000000000",
        "MODE" => "wrap|sat|fail",
        // Other commands would show the count that only Redis caches in these strings.
        "COUNTED" => "p|p|p2|p3",
        "HASH" => "h|h|h|.|KEY",
        "SET" => "m|m|m:é|m:é|KEY",
        "ZSET" => "z|z|z|z*|KEY",
        "INPUT" => "ZSET|ZSET|SET",
        "INPUTS" => "1,INPUT|2,INPUT,INPUT|3,INPUT,INPUT,INPUT|INDEX,INPUT",
        // Other weights could give -0, which only Redis tells from 0.
        "WEIGHT" => "1|2|0.1|3|inf|x",
        "AGGREGATE" => "aggregate,sum|aggregate,MIN|aggregate,max|aggregate,x",
        "LIST" => "l|l|l|l\r\n|KEY",
        "STREAM" => "e|e|e|e|e|e:2|KEY",
        "GROUP" => "g|g|g|g 2",
        "CONSUMER" => "c|c|c!||%",
        "ID" => "0|1|1-1|2|2-1|2-2|2-3|2-5|2-10",
        "EDGE" => "-|-|+|+|ID|ID|(1|(2-1|(0-0",
        "TRIM" => "maxlen,INDEX|maxlen,=,3|maxlen,~,2|minid,ID",
        "NAME" => "a|b|ab|1|10||%|a/\0",
        "VALUE" => "NAME|INDEX|INDEX|007|a longer text|9223372036854775807|-9223372036854775808",
        "INDEX" => "0|0|1|1|2|3|-1|-1|-2|-3|20|-20",
        "LIMIT" => "limit,INDEX,INDEX",
        "SCORE" => "INDEX|INDEX|INDEX|0.1|1.5|1e21|1e-7|inf|-inf",
        "BOUND" => "SCORE|SCORE|-inf|+inf|(1|(0|(inf",
        "WORD" => "-|+|[a|(a|[b|(1|[|(%",
        "PATTERN" => "*|**|?|s*|s%|m:?*|z\\*|[a-m]*|[^s]|*b|?*?|[z-h|[\\]a]|.*|",
        "SECONDS" => "9000000000|9000000001",
        "MS" => "9000000000000|9000000000600",
        "LIFE" => "5000000|9000000|0|-1|x|9223372036854775807",
        "TIMEOUT" => "0|1|0.5",
        "JUNK" => "x||0|-1|1.5|+1| 1|nan|1e9999|6000000000000000000",
        _ => return None,
    })
}

pub(super) fn request(random: &mut Random) -> RequestWords {
    let templates =
        pick(random, &[WRITES, WRITES, EXACT, SPOILABLE, SPOILABLE, SPOILABLE, SPOILABLE]);
    let mut request = RequestWords::new();
    for word in pick(random, templates).split(' ') {
        let (choices, count) = match (word.strip_suffix('~'), word.strip_suffix("...")) {
            (Some(choices), _) => (choices, random.below(2)),
            (_, Some(choices)) => (choices, 1 + random.below(4)),
            _ => (word, 1),
        };
        (0..count).for_each(|_| expand(random, choices, &mut request));
    }
    if templates == SPOILABLE && random.one_in(4) {
        let len = request.len();
        expand(random, "JUNK", &mut request);
        match random.below(4) {
            0 => {}
            1 => request.truncate(1.max(len - 1)),
            _ => drop(request.swap_remove(1 + index(random, len - 1))),
        }
    }
    request
}

fn expand(random: &mut Random, choices: &str, request: &mut RequestWords) {
    for word in pick(random, &choices.split('|').collect::<Vec<_>>()).split(',') {
        match rule(word) {
            Some(choices) => expand(random, choices, request),
            None => {
                request.push(word.bytes().map(|it| if it == b'%' { 255 } else { it }).collect());
            }
        }
    }
}

fn index(random: &mut Random, len: usize) -> usize {
    random.below(len as u64).try_into().unwrap()
}

pub(super) fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[index(random, choices.len())]
}
