//! Speaks RESP 2 to Redis.

use anyhow::{Context as _, bail};
use redis::{Cmd, Value as Reply, parse_redis_value};
use serde_json::Value;

use super::{Dialect, StoreReply};
use crate::load::request::Template;
use crate::load::{KeyNumber, WriteNumber, value};

const OK: &[u8] = b"+OK\r\n";

#[derive(Debug)]
pub(super) struct RedisDialect {
    set: Template,
    get: Template,
    pipeline: Template,
    /// The replies that an unanswered pipeline must get.
    expected: Vec<u8>,
}

impl RedisDialect {
    pub(super) fn new() -> Self {
        let key = KeyNumber(0).to_string();
        let value = value(WriteNumber(0));
        Self {
            set: Template::new(Cmd::set(&key, &value).get_packed_command()),
            get: Template::new(Cmd::get(&key).get_packed_command()),
            pipeline: Template::default(),
            expected: Vec::new(),
        }
    }
}

impl Dialect for RedisDialect {
    fn put(&mut self, key: KeyNumber, stamp: WriteNumber) -> &[u8] {
        self.set.patch(key, stamp)
    }

    fn put_many(&mut self, writes: &[(KeyNumber, WriteNumber)]) -> Option<&[u8]> {
        if self.pipeline.items() != writes.len() {
            self.pipeline =
                Template::new(self.put(KeyNumber(0), WriteNumber(0)).repeat(writes.len()));
        }
        self.expected = OK.repeat(writes.len());
        Some(self.pipeline.patch_all(writes))
    }

    fn get(&mut self, key: KeyNumber) -> &[u8] {
        self.get.patch(key, WriteNumber(0))
    }

    fn answer(&mut self, received: &[u8]) -> anyhow::Result<Option<StoreReply>> {
        if !self.expected.is_empty() {
            if !self.expected.starts_with(received) {
                bail!("a write was refused: {}", String::from_utf8_lossy(received).trim());
            }
            if received.len() < self.expected.len() {
                return Ok(None);
            }
            self.expected.clear();
            return Ok(Some(StoreReply { bytes: received.len(), is_done: true }));
        }
        // The parser allocates, so the usual reply to a write skips it.
        if received.starts_with(OK) {
            return Ok(Some(StoreReply { bytes: OK.len(), is_done: true }));
        }
        let is_done = match parse_redis_value(received).and_then(Reply::extract_error) {
            Ok(reply) => reply != Reply::Nil,
            // Reading from a slice fails only at its end.
            Err(error) if error.is_io_error() => return Ok(None),
            Err(_) => bail!("a request was refused: {}", String::from_utf8_lossy(received).trim()),
        };
        Ok(Some(StoreReply { bytes: received.len(), is_done }))
    }

    fn value(&self, answer: &[u8]) -> anyhow::Result<Value> {
        let Reply::BulkString(value) = parse_redis_value(answer)? else {
            bail!("the key has no value")
        };
        serde_json::from_slice(&value).context("the value is not JSON")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_counts_its_words_and_their_bytes() {
        let mut redis = RedisDialect::new();
        assert_eq!(redis.get(KeyNumber(7)), b"*2\r\n$3\r\nGET\r\n$8\r\nk0000007\r\n");
        let set =
            format!("*3\r\n$3\r\nSET\r\n$8\r\nk0000007\r\n$100\r\n{}\r\n", value(WriteNumber(9)));
        assert_eq!(redis.put(KeyNumber(7), WriteNumber(9)), set.as_bytes());
    }

    #[test]
    fn an_answer_is_whole_with_its_last_byte_and_not_before() {
        let mut redis = RedisDialect::new();
        for (answer, is_done) in [("+OK\r\n", true), ("$2\r\n{}\r\n", true), ("$-1\r\n", false)] {
            for bytes in 0..answer.len() {
                assert_eq!(redis.answer(&answer.as_bytes()[..bytes]).unwrap(), None);
            }
            let whole = Some(StoreReply { bytes: answer.len(), is_done });
            assert_eq!(redis.answer(answer.as_bytes()).unwrap(), whole);
        }
        assert_eq!(redis.value(b"$2\r\n{}\r\n").unwrap(), serde_json::json!({}));
    }

    #[test]
    fn a_pipeline_needs_an_ok_for_every_write() {
        let mut redis = RedisDialect::new();
        redis.put_many(&[(KeyNumber(1), WriteNumber(1)); 2]).unwrap();
        assert_eq!(redis.answer(OK).unwrap(), None);
        redis.answer(b"+OK\r\n-OOM\r\n").unwrap_err();
        assert!(redis.answer(&OK.repeat(2)).unwrap().unwrap().is_done);
    }

    #[test]
    fn a_refusal_is_an_error_with_its_reason() {
        let refusal = RedisDialect::new().answer(b"-READONLY no\r\n").unwrap_err();
        assert_eq!(refusal.to_string(), "a request was refused: -READONLY no");
    }
}
