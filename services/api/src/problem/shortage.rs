//! A shortage is a refusal for lack of room. The status alone does not tell: 503 also means a missing home.
//!
//! So a response carries its shortage as a mark, and the server counts the marks of all protocols in one place.

use actix_web::HttpResponse;
use tombolo_region::SubmitError;
use tombolo_region::memory::NoMemory;
use tombolo_replication::request::ErrorCode;

use super::Problem;

/// The cause of a refusal for lack of room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shortage(usize);

impl Shortage {
    pub(crate) const CODES: [&str; 5] = [
        ErrorCode::Overloaded.name(),
        ErrorCode::RateLimited.name(),
        ErrorCode::StorageFull.name(),
        ErrorCode::TooManyConnections.name(),
        ErrorCode::TooManyIdempotencyKeys.name(),
    ];

    /// Returns the shortage that an error's `code` means, if any.
    pub fn of_code(code: &str) -> Option<Self> {
        Self::CODES.iter().position(|known| *known == code).map(Self)
    }

    /// Returns the mark of `response`.
    pub(crate) fn of_response(response: &HttpResponse) -> Option<Self> {
        response.extensions().get().copied()
    }

    /// Marks `response` as refused, wholly or in part, if there is a `shortage`.
    pub fn mark(response: &mut HttpResponse, shortage: Option<Self>) {
        if let Some(shortage) = shortage {
            response.extensions_mut().insert(shortage);
        }
    }

    /// Returns its position in [`Self::CODES`].
    pub(crate) fn index(self) -> usize {
        self.0
    }
}

impl From<NoMemory> for Problem {
    fn from(error: NoMemory) -> Self {
        SubmitError::from(error).into()
    }
}
