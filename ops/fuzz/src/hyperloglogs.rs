//! Fuzzes the strings that Redis clients store, and then use as HyperLogLogs.

use tombolo_datatypes::redis::HyperLogLog;

use crate::property::check_error;

/// Parses `bytes` as a HyperLogLog, counts it, and encodes it again.
///
/// # Panics
///
/// Panics if a property is violated.
pub fn hyperloglogs(bytes: &[u8]) {
    let parsed = HyperLogLog::parse(bytes);
    assert_eq!(HyperLogLog::check(bytes).err().as_ref(), parsed.as_ref().err());
    match parsed {
        Ok(registers) => {
            assert!(registers.count() >= 0, "a negative count");
            assert_eq!(HyperLogLog::parse(&registers.to_bytes()), Ok(registers));
        }
        Err(error) => check_error(&error),
    }
}
