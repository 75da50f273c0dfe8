//! A region passes on the reply of the peer that answered in its place.

/// A peer's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardReply {
    /// The HTTP status.
    pub status: u16,
    /// The headers.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
}

impl ForwardReply {
    /// Creates a reply that has only a status.
    pub fn without_content(status: u16) -> Self {
        Self { status, headers: Vec::new(), body: Vec::new() }
    }
}
