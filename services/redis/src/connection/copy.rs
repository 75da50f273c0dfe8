//! Two databases may have different homes, so no single step can copy a key between them.
//!
//! `COPY … DB` therefore runs two scripts. One reads the source at one instant, and the other writes the destination
//! at a later one. No commands could rebuild a stream exactly, so a stream is refused.

use tombolo_keyspace::KeyCopy;
use tombolo_redis_executor::{Invocation, Unit};
use tombolo_resp::{Bytes, Reply};

use super::RedisConnection;
use super::commands::CommandResult;
use crate::error::syntax;

/// Returns the key's expiry time, the command that writes its kind, and that command's arguments.
const READ: &str = "local kind = redis.call('TYPE', KEYS[1]).ok
if kind == 'none' then return 0 end
local way = ({
  string = {'SET', 'MGET'}, hash = {'HSET', 'HGETALL'}, set = {'SADD', 'SMEMBERS'},
  list = {'RPUSH', 'LRANGE', 0, -1}, zset = {'ZADD', 'ZRANGE', 0, -1, 'WITHSCORES'},
})[kind]
if not way then return {err = 'ERR a ' .. kind .. ' cannot be copied to another database'} end
local parts = redis.call(way[2], KEYS[1], unpack(way, 3))
if kind == 'zset' then
  for i = 1, #parts, 2 do parts[i], parts[i + 1] = parts[i + 1], parts[i] end
end
table.insert(parts, 1, way[1])
table.insert(parts, 1, string.format('%d', math.min(redis.call('PEXPIRETIME', KEYS[1]), 2^62)))
return parts";

/// Takes `replace` or `keep`, and then the result of [`READ`].
const WRITE: &str = "if ARGV[1] == 'keep' and redis.call('EXISTS', KEYS[1]) == 1 then return 0 end
redis.call('DEL', KEYS[1])
for i = 4, #ARGV, 1000 do redis.call(ARGV[3], KEYS[1], unpack(ARGV, i, math.min(i + 999, #ARGV))) end
if ARGV[2] ~= '-1' then redis.call('PEXPIREAT', KEYS[1], ARGV[2]) end
return 1";

impl RedisConnection<'_> {
    pub(super) async fn copy_to_database(&mut self, copy: KeyCopy<'_>) -> CommandResult {
        let read = script_on(copy.source, "eval_ro", READ, Vec::new())?;
        let value = self.client.execute_at_home(self.client.database, read).await;
        // The executor releases the reply's memory when the write begins.
        let _memory = self.server.region.memory().charge(value.bytes());
        let Reply::Array(parts) = value else { return Ok(value) };
        let mode = if copy.replaces { "replace" } else { "keep" };
        let mut arguments = vec![mode.as_bytes().into()];
        for part in parts {
            let Reply::Bulk(part) = part else {
                return Err(Reply::error("ERR the home region sent an invalid value"));
            };
            arguments.push(part);
        }
        let write = script_on(copy.destination, "eval", WRITE, arguments)?;
        Ok(self.client.execute_one(copy.database, write).await)
    }
}

fn script_on(key: &[u8], name: &str, source: &str, arguments: Vec<Bytes>) -> Result<Unit, Reply> {
    let head = [name.as_bytes(), source.as_bytes(), b"1", key].map(Bytes::from);
    Invocation::parse(head.into_iter().chain(arguments).collect()).map(Unit::One).ok_or_else(syntax)
}
