//! This crate runs the functions of custom resolvers, which are JavaScript, in `QuickJS`.
//!
//! Every call gets a fresh runtime without a clock, chance or I/O, and its limits count steps and bytes. So
//! equal inputs give equal results. Only the binary and tests name this crate.

mod arguments;
mod meter;
mod sandbox;
mod syntax;

use tombolo_datatypes::JsonText;
use tombolo_resolvers::{Engine, FoldError, Input, SourceError, Watchdog};

use self::arguments::Arguments;
use self::sandbox::{Fault, Sandbox};

/// The JavaScript engine.
#[derive(Clone, Copy, Debug)]
pub struct QuickJs;

impl Engine for QuickJs {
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
            let result = sandbox.call(&sandbox.load(source)?, writes)?;
            sandbox.print(result, result_bytes_max)
        })?;
        let parse = |text: String| JsonText::parse(text.as_bytes());
        Ok(text.map(parse).transpose().map_err(|error| Fault::NotJson(error.fault.to_string()))?)
    }
}

impl From<Fault> for SourceError {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::Threw { message, line } => Self { line, message },
            fault => Self { line: None, message: fault.to_string() },
        }
    }
}

impl From<Fault> for FoldError {
    fn from(fault: Fault) -> Self {
        Self(fault.to_string())
    }
}
