//! These calls run the functions of custom resolvers. They check no grant.

use tombolo_replication::Digest;
use tombolo_resolvers::SourceError;

use crate::Region;
use crate::error::SubmitError;
use crate::folding::{Lane, in_time};

impl Region {
    /// Checks that `source` defines a function that can be run. The outer error means that it was not checked.
    pub async fn check_function(
        &self,
        source: &str,
    ) -> Result<Result<(), SourceError>, SubmitError> {
        let lane = Lane { table: None, source: Digest::of_row(source.as_bytes()) };
        let source = source.to_owned();
        in_time(self.0.folding.pool.run(lane, move |engine| engine.check(&source))).await
    }
}
