//! This module reads a body that is the source of a custom resolver.

use std::sync::Arc;

use actix_web::http::header;
use tombolo_replication::Function;

use super::ApiRequest;
use super::body::BodyLimits;
use super::context::ApiContext;
use crate::problem::Problem;

/// The media type of a source.
pub(crate) const JAVASCRIPT: &str = "text/javascript";

impl ApiRequest<'_> {
    /// Reads a source, and checks that it defines a function that can be run.
    pub(crate) async fn javascript(&mut self, cx: &ApiContext) -> Result<Arc<str>, Problem> {
        let declared = self.headers.get(header::CONTENT_TYPE);
        let declared = declared.map_or(JAVASCRIPT, |value| value.to_str().unwrap_or_default());
        let essence = declared.split(';').next().unwrap_or_default().trim();
        if ![JAVASCRIPT, "application/javascript"].iter().any(|it| essence.eq_ignore_ascii_case(it))
        {
            return Err(Problem::MediaType { expected: JAVASCRIPT });
        }
        let limits = BodyLimits { bytes_max: Function::SOURCE_BYTES_MAX, ..cx.body_limits };
        let bytes = self.unreserved_body(limits).await?;
        let source = str::from_utf8(&bytes).map_err(|error| {
            let lines = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n');
            bad("the source is not UTF-8", lines.count().try_into().ok())
        })?;
        let checked = cx.region.resolvers().check_function(source).await?;
        checked.map_err(|error| bad(&error.message, error.line))?;
        Ok(source.into())
    }
}

fn bad(cause: &str, line: Option<u32>) -> Problem {
    let detail = line.map_or_else(|| cause.to_owned(), |line| format!("line {line}: {cause}"));
    Problem::BadResolver { detail, line }
}
