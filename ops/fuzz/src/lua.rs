//! Fuzzes the parsers of `cjson`, `cmsgpack` and `struct`, through the scripts that reach them.

use std::time::Duration;

use serde_json::Value;
use tombolo_lua::{LuaLimits, Stop};
use tombolo_resp::{Bytes, Reply};

const CHECKS: &str = include_str!("lua.lua");

const LIMITS: LuaLimits =
    LuaLimits { steps: 200_000, memory_bytes: 1 << 20, time: Duration::MAX, thread_clock: None };

/// Gives `bytes` to one library, which their first byte selects: `j`, `m`, or any other for `struct`.
///
/// # Panics
///
/// Panics if a property is violated.
pub fn lua(bytes: &[u8]) {
    let Some((library, input)) = bytes.split_at_checked(1) else { return };
    let arguments = [library, input].map(Bytes::from);
    let source = CHECKS.as_bytes().into();
    let reply = match tombolo_lua::run(&source, &[], &arguments, LIMITS, &mut |_| None, &|_| None) {
        Ok(reply) => reply,
        Err(stop) => {
            let is_large = input.len() > 1000 && matches!(stop, Stop::Steps | Stop::Memory);
            assert!(is_large, "a short input has reached a limit: {stop:?}");
            return;
        }
    };
    assert!(!matches!(reply, Reply::Error(_)), "{reply:?}");
    if library == b"j"
        && let Ok(expected) = serde_json::from_slice::<Value>(input)
    {
        assert_ne!(reply, Reply::Null, "valid JSON is refused");
        if let Value::String(text) = expected {
            assert_eq!(reply, Reply::bulk(text));
        }
    }
}
