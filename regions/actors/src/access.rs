//! A region keeps the cluster's tokens, and its own audit log.

pub(crate) mod audit;
pub(crate) mod cluster_tokens;
pub(crate) mod tokens;
