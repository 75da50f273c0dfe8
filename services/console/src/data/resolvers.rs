//! The Resolvers page: the functions of custom resolvers, and the form that deletes one.

pub(super) mod editor;

use askama::Template;
use tombolo_bodies::resolvers::{ResolverBody, ResolversBody};

use super::paging::{self, Paged};
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::error::Error;
use crate::url::encode;
use crate::view::{NavSection, PageResult, Rendered};

#[derive(Template)]
#[template(path = "data/resolvers.html")]
struct ResolversPage<'a> {
    cx: &'a Context,
    page: Paged<ResolverBody>,
    command: ShellCommand,
}

#[derive(Template)]
#[template(path = "data/resolver_delete.html")]
struct DeleteResolverPage<'a> {
    cx: &'a Context,
    function: ResolverBody,
    command: ShellCommand,
}

fn target(name: &str) -> String {
    format!("/v1/resolvers/{}", encode(name))
}

async fn all(cx: &Context) -> Result<Vec<ResolverBody>, Error> {
    Ok(cx.get::<ResolversBody>("/v1/resolvers").await?.resolvers)
}

pub(super) async fn list(cx: &Context) -> PageResult {
    let page = paging::slice(all(cx).await?, cx.filled("cursor"), "resolvers")?;
    let refresh = page.refresh;
    let list = ResolversPage { cx, page, command: cx.command(&["resolvers"]) };
    Ok(Rendered::page(NavSection::Resolvers, "Resolvers", &list)?.live_every(refresh))
}

pub(super) async fn delete_form(cx: &Context) -> PageResult {
    let name = cx.required("name")?;
    let function = cx.get(&target(name)).await?;
    let command = cx.command(&["resolvers", "delete"]).arg(name);
    Rendered::page(
        NavSection::Resolvers,
        format!("Delete {name}"),
        &DeleteResolverPage { cx, function, command },
    )
}

pub(super) async fn delete(cx: &Context) -> PageResult {
    let name = cx.required("name")?;
    let deleted = async {
        cx.confirmed(name)?;
        cx.send(AdminCall::new("DELETE", target(name))).await
    };
    match deleted.await {
        Ok(_) => Rendered::done("resolvers", format!("Function {name} was deleted.")),
        Err(error) => Rendered::refused(delete_form(cx).await, error),
    }
}
