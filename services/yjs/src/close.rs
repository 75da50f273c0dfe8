//! Every socket ends with a code and a reason.
//!
//! y-websocket stops at a code from 4400 to 4499, and reconnects after any other. So those codes, 4000 plus an
//! HTTP status, are for what a new connection would only repeat.

use actix_http::ws::CloseReason;
use actix_web::http::StatusCode;
use tombolo_actors::RequestError;
use tombolo_api::mount::Refusal;
use tombolo_text::InvalidUpdate;

use crate::metrics::YjsMetrics;

/// The room for a reason in a close frame (RFC 6455, 5.5).
const REASON_BYTES: usize = 123;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Close {
    #[error("Closed by the editor")]
    Left,
    #[error("Invalid frame: {0}")]
    Frame(String),
    #[error("Messages must be binary")]
    Text,
    #[error("Invalid message: {0}")]
    Invalid(#[from] InvalidUpdate),
    #[error("The {what} exceeds {bytes_max} bytes")]
    TooLarge { what: &'static str, bytes_max: usize },
    #[error("The document was deleted")]
    Deleted,
    #[error("The table was dropped")]
    Dropped,
    #[error("The editor reads too slowly")]
    Slow,
    #[error("The editor answers no ping")]
    Silent,
    #[error("The region's limit of {0} is reached")]
    Full(&'static str),
    #[error("The room has closed")]
    RoomEnded,
    #[error(transparent)]
    Refused(#[from] Refusal),
}

impl Close {
    pub(crate) fn reason(&self) -> CloseReason {
        let mut text = self.to_string();
        text.truncate(text.floor_char_boundary(REASON_BYTES));
        CloseReason { code: self.code().into(), description: Some(text) }
    }

    pub(crate) fn record(&self, metrics: &YjsMetrics) {
        match self.code() {
            1000 => return,
            1008 => metrics.closed_slow.inc(),
            1013 => metrics.closed_unavailable.inc(),
            4401..=4404 => metrics.closed_denied.inc(),
            _ => metrics.closed_invalid.inc(),
        }
        tracing::debug!(code = self.code(), reason = %self, "closed an editor's socket");
    }

    fn code(&self) -> u16 {
        match self {
            Self::Left => 1000,
            Self::Frame(_) => 1002,
            Self::Text => 1003,
            Self::Slow | Self::Silent => 1008,
            Self::Invalid(_) => 4400,
            Self::Deleted | Self::Dropped => 4404,
            Self::TooLarge { .. } => 4413,
            Self::Refused(it) if matches!(it.status.as_u16(), 401..=404) => {
                4000 + it.status.as_u16()
            }
            Self::Full(_) | Self::RoomEnded | Self::Refused(_) => 1013,
        }
    }

    /// Words a full budget for a client that has no socket yet.
    pub(crate) fn overloaded(self) -> Refusal {
        let detail = self.to_string();
        Refusal { status: StatusCode::SERVICE_UNAVAILABLE, code: "overloaded", detail }
    }
}

impl From<RequestError> for Close {
    fn from(error: RequestError) -> Self {
        Self::Refused(error.into())
    }
}
