//! These modules read and write the syntax of HTTP: paths, headers and responses. They know no handler.

pub(crate) mod client_timer;
pub(crate) mod connections;
pub(crate) mod entity_tags;
pub(crate) mod long_body;
pub(crate) mod percent;
pub(crate) mod reply;
pub(crate) mod route;
pub(crate) mod unread;
pub(crate) mod upstream;
pub(crate) mod verified;
pub(crate) mod vocabulary;

pub(crate) use tombolo_causality::rfc3339;
