//! This crate serves y-websocket to editors.
