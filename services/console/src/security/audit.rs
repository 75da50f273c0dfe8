//! The Audit page: the audit log of all regions, newest first.
//!
//! This page waits for peers, because the region merges their logs.

use askama::Template;
use tombolo_bodies::audit::{AuditBody, AuditEntryBody};

use crate::command::ShellCommand;
use crate::context::Context;
use crate::data::paging::{Pager, ROWS_MAX, with_filled};
use crate::data::{Choice, choices};
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

#[derive(Template)]
#[template(path = "security/audit.html")]
struct AuditPage {
    regions: Vec<Choice>,
    entries: Vec<AuditEntryBody>,
    unreachable: String,
    pager: Pager,
    command: ShellCommand,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let cursor = cx.filled("cursor");
    let region = cx.param("region").unwrap_or_default();
    let limit = ROWS_MAX.to_string();
    let query = [("cursor", cursor.unwrap_or_default()), ("limit", &limit), ("region", region)];
    let AuditBody { entries, next, unreachable } =
        cx.get(&with_filled("/v1/audit", &query)).await?;
    let page = AuditPage {
        regions: choices(cx.members().await?, region),
        entries,
        unreachable: format::list(&unreachable),
        pager: Pager::new(&with_filled("audit", &[("region", region)]), cursor, next),
        command: cx.command(&["audit"]),
    };
    Rendered::page(NavSection::Audit, "Audit", &page)
}
