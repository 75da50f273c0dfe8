//! The pages on tokens and the audit log.

mod audit;
mod tokens;

use crate::context::{Context, Method};
use crate::data;
use crate::view::PageResult;

/// Runs the page or action at `path`, if it is one of these.
pub(crate) async fn route(cx: &Context, method: Method, path: &str) -> Option<PageResult> {
    Some(match (method, path) {
        (Method::Get, "tokens") => tokens::list(cx).await,
        (Method::Get, "tokens/new") => tokens::create_form(cx),
        (Method::Post, "tokens/new") => tokens::create(cx).await,
        (Method::Get, "tokens/command") => data::command(tokens::create_command(cx)),
        (Method::Get, "tokens/revoke") => tokens::revoke_form(cx).await,
        (Method::Post, "tokens/revoke") => tokens::revoke(cx).await,
        (Method::Get, "audit") => audit::show(cx).await,
        _ => return None,
    })
}
