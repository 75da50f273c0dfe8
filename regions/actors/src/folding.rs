//! Folding runs a custom resolver's function on an item's concurrent writes, for readers only.

mod pool;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use tombolo_datatypes::JsonText;
use tombolo_resolvers::{Engine, FoldError, Input, SourceError};

pub(crate) use self::pool::Lane;
use self::pool::Pool;
use crate::error::SubmitError;

/// The longest wait for a function. It ends a request, and never decides a result.
const FOLD_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Folding {
    pub(crate) pool: Pool,
}

impl Folding {
    pub(crate) fn new(engine: Arc<dyn Engine>) -> Self {
        Self { pool: Pool::new(engine) }
    }
}

/// Waits for functions. One that has begun runs on afterwards.
pub(crate) async fn in_time<T, E: From<SubmitError>>(
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    timeout(FOLD_WAIT_MAX, work).await.map_err(|_| SubmitError::Overloaded)?
}

/// The engine of a region that is handed none.
#[derive(Debug)]
pub(crate) struct NoEngine;

const NO_ENGINE: &str = "this region runs no functions";

impl Engine for NoEngine {
    fn check(&self, _: &str) -> Result<(), SourceError> {
        Err(SourceError { line: None, message: NO_ENGINE.to_owned() })
    }

    fn fold(&self, _: &str, _: &[Input], _: usize) -> Result<Option<JsonText>, FoldError> {
        Err(FoldError(NO_ENGINE.to_owned()))
    }
}
