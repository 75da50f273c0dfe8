//! A history repeats the winning value for each conflict, so an answer can be far longer than its item.
//!
//! Such an answer is measured before it is written. If the budget has no room, the handler waits and runs again.

use std::io::{self, Write};

use actix_web::HttpResponse;
use serde::Serialize;
use tombolo_region::memory::{Meter, NoMemory, retry};

use crate::problem::Problem;
use crate::request::ApiRequest;

/// A writer that only counts.
struct Length(usize);

/// Repeats the handler of a read until it has had enough memory.
pub(super) async fn answer(
    request: &mut ApiRequest<'_>,
    read: impl AsyncFn(&mut ApiRequest<'_>) -> Result<HttpResponse, Problem>,
) -> Result<HttpResponse, Problem> {
    retry(request, async |request| request.context.make_room(0).await, read).await
}

/// Reserves the length of `body` as JSON, and then writes it.
pub(super) fn serialize(body: &impl Serialize, meter: &Meter) -> Result<Vec<u8>, NoMemory> {
    let mut length = Length(0);
    // Writing plain strings and numbers to memory cannot fail.
    drop(serde_json::to_writer(&mut length, body));
    meter.add(length.0)?;
    let mut json = Vec::with_capacity(length.0);
    drop(serde_json::to_writer(&mut json, body));
    Ok(json)
}

impl Write for Length {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
