//! The pages about stored data: tables, items, conflicts, resolvers, changes, failover and convergence.
//!
//! A page reads only this region's copy. Fragments that the page loads later ask peers and walk data.

pub(crate) mod changes;
mod condition;
mod conflicts;
mod convergence;
pub(crate) mod difference;
mod failover;
mod items;
mod json;
pub(crate) mod key;
mod model;
pub(crate) mod paging;
pub(crate) mod rehearsal;
mod resolvers;
mod tables;
#[cfg(test)]
mod tests;
mod ttl;

use askama::Template;

use crate::command::ShellCommand;
use crate::context::{Context, Method};
use crate::error::Error;
use crate::view::{PageResult, Rendered};

/// Runs the page or action at `path`, if it is one of these.
pub(crate) async fn route(cx: &Context, method: Method, path: &str) -> Option<PageResult> {
    use Method::{Get, Post};
    Some(match (method, path) {
        (Get, "tables") => tables::list(cx, tables::Listed::All).await,
        (Get, "tables/new") => tables::create_form(cx).await,
        (Post, "tables/new") => tables::create(cx).await,
        (Get, "tables/edit") => tables::alter_form(cx).await,
        (Post, "tables/edit") => tables::alter(cx).await,
        (Get, "tables/drop") => tables::drop_form(cx).await,
        (Post, "tables/drop") => tables::drop_table(cx).await,
        (Get, "tables/command") => command(tables::command(cx)),
        (Post, "tables/add-index") => tables::indexes::add(cx).await,
        (Get, "tables/index-command") => command(tables::indexes::add_command(cx)),
        (Get, "tables/drop-index") => tables::indexes::drop_form(cx).await,
        (Post, "tables/drop-index") => tables::indexes::drop_index(cx).await,
        (Get, "items") => items::list(cx).await,
        (Get, "items/item") => items::detail::show(cx, None).await,
        (Get, "items/count") => fragment(items::count::show(cx).await),
        (Post, "items/element") => items::redis::edit(cx).await,
        (Get, "time") => crate::time::field::preview(cx),
        (Post, "items/item") => items::write::update(cx).await,
        (Get, "items/peer") => fragment(items::detail::peer(cx).await),
        (Get, "items/new") => items::write::create_form(cx).await,
        (Post, "items/new") => items::write::create(cx).await,
        (Get, "items/delete") => items::write::delete_form(cx).await,
        (Post, "items/delete") => items::write::delete(cx).await,
        (Post, "items/command") => fragment(items::write::command(cx).await.and_then(command)),
        (Get, "items/transaction") => items::transaction::form(cx),
        (Post, "items/transaction") => items::transaction::commit(cx).await,
        (Get, "changes") => changes::list(cx).await,
        (Get, "conflicts") => conflicts::list(cx).await,
        (_, "conflicts/review") => conflicts::review::show(cx).await,
        (Get, "conflicts/pick") => conflicts::pick::show(cx).await,
        (Post, "conflicts/pick") => conflicts::pick::write(cx).await,
        (Post, "conflicts/settle") => conflicts::settle::run(cx).await,
        (Get, "resolvers") => resolvers::list(cx).await,
        (Get, "resolvers/edit") => resolvers::editor::show(cx).await,
        (Post, "resolvers/edit") => resolvers::editor::submit(cx).await,
        (Get, "resolvers/delete") => resolvers::delete_form(cx).await,
        (Post, "resolvers/delete") => resolvers::delete(cx).await,
        (Get, "failover") => failover::show(cx).await,
        (Post, "failover") => failover::run(cx).await,
        (Get, "failover/stranded") => fragment(failover::stranded(cx).await),
        (Get, "convergence") => convergence::show(cx).await,
        (Get, "convergence/digests") => fragment(convergence::digests::compare(cx).await),
        (Post, "convergence/verify") => fragment(convergence::verify(cx).await),
        _ => return None,
    })
}

#[derive(Template)]
#[template(path = "data/fault.html")]
struct ErrorFragment {
    error: Error,
}

/// Shows a fragment's error in the fragment's place, because htmx drops an error page.
fn fragment(outcome: PageResult) -> PageResult {
    outcome.or_else(|error| Rendered::fragment(&ErrorFragment { error }))
}

#[derive(Template)]
#[template(path = "data/command.html")]
struct CommandLine {
    command: ShellCommand,
}

pub(crate) fn command(command: ShellCommand) -> PageResult {
    Rendered::fragment(&CommandLine { command })
}

/// An option of a `<select>`.
pub(crate) struct Choice {
    pub(crate) value: String,
    pub(crate) is_selected: bool,
}

pub(crate) fn choices<T: AsRef<str>>(
    values: impl IntoIterator<Item = T>,
    selected: &str,
) -> Vec<Choice> {
    let choice = |value: &str| Choice { value: value.to_owned(), is_selected: value == selected };
    values.into_iter().map(|value| choice(value.as_ref())).collect()
}
