//! `EVAL` needs an interpreter, which reads a clock and so cannot be part of this crate. The caller hands one in.

use core::fmt;

use tombolo_resp::{Bytes, Reply};

use crate::Abort;

/// Runs a script, and returns its reply.
pub type Eval<'a> = &'a dyn Fn(Script<'_>) -> Result<Reply, Abort>;

/// A script with all that it can reach. If one of its functions returns `None`, it must stop, and its result is ignored.
pub struct Script<'a> {
    /// Its source code.
    pub source: &'a Bytes,
    /// `KEYS`.
    pub keys: &'a [Bytes],
    /// `ARGV`.
    pub arguments: &'a [Bytes],
    /// `redis.call`.
    pub call: &'a mut dyn FnMut(Vec<Bytes>) -> Option<Reply>,
    /// Returns the error message for a function that only Redis has.
    pub lack: &'a dyn Fn(&str) -> Option<String>,
}

impl fmt::Debug for Script<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Script").finish_non_exhaustive()
    }
}
