//! A form that writes several items together. The region checks its entries.

use askama::Template;

use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::data::json::Json;
use crate::data::paging::with_filled;
use crate::view::{NavSection, PageResult, Rendered};

#[derive(Template)]
#[template(path = "data/transaction.html")]
struct TransactionPage<'a> {
    cx: &'a Context,
    /// The table whose items the operator came from.
    table: &'a str,
    command: ShellCommand,
}

pub(in crate::data) fn form(cx: &Context) -> PageResult {
    let table = cx.param("table").unwrap_or_default();
    let command = cx.command(&["transact"]).arg("@writes.json");
    Rendered::page(NavSection::Items, "Transaction", &TransactionPage { cx, table, command })
}

pub(in crate::data) async fn commit(cx: &Context) -> PageResult {
    let sent = async {
        let body = format!(r#"{{"writes":{}}}"#, Json::parse(cx.required("writes")?)?.as_str());
        cx.send(AdminCall::new("POST", "/v1/transactions").body("application/json", body)).await
    };
    let items = with_filled("items", &[("table", cx.param("table").unwrap_or_default())]);
    match sent.await {
        Ok(_) => Rendered::done(items, "The transaction was committed."),
        Err(error) => Rendered::refused(form(cx), error),
    }
}
