//! This crate runs the functions of custom resolvers, which are JavaScript, in `QuickJS`.
//!
//! All regions must get the same result from the same writes. So every call gets a fresh runtime without a clock, random
//! numbers or I/O, and its limits count steps and bytes. Only the server, the binary and tests name this crate.

mod arguments;
mod meter;
mod sandbox;
mod syntax;

use tombolo_datatypes::JsonText;
use tombolo_resolvers::{Engine, FoldError, Input, SourceError, Watchdog};

use self::arguments::Arguments;
use self::sandbox::{CallFault, Sandbox};

/// The JavaScript engine.
#[derive(Clone, Copy, Debug)]
pub struct QuickJs;

impl Engine for QuickJs {
    fn call_bytes(&self) -> usize {
        meter::HEAP_BYTES_MAX
    }

    fn check(&self, source: &str, watchdog: Watchdog) -> Result<(), SourceError> {
        syntax::check(source)?;
        Ok(Sandbox::run(watchdog, |sandbox| sandbox.load(source).map(drop))?)
    }

    fn fold(
        &self,
        source: &str,
        writes: &[Input],
        result_bytes_max: usize,
        watchdog: Watchdog,
    ) -> Result<Option<JsonText>, FoldError> {
        let arguments = Arguments::new(writes);
        let text = Sandbox::run(watchdog, |sandbox| {
            let writes = sandbox.parse(arguments)?;
            let resolve = sandbox.load(source)?;
            let result = sandbox.call(&resolve, writes)?;
            sandbox.print(result, result_bytes_max)
        })?;
        let Some(text) = text else { return Ok(None) };
        match JsonText::parse(text.as_bytes()) {
            Ok(value) => Ok(Some(value)),
            Err(error) => Err(CallFault::NotJson(error.fault.to_string()).into()),
        }
    }
}

impl From<CallFault> for SourceError {
    fn from(fault: CallFault) -> Self {
        match fault {
            CallFault::Threw { message, line } => Self { line, message },
            fault => Self { line: None, message: fault.to_string() },
        }
    }
}

impl From<CallFault> for FoldError {
    fn from(fault: CallFault) -> Self {
        Self(fault.to_string())
    }
}
