//! The review before a settlement. It shows each effect, and notes the version that it is based on.

use askama::Template;
use tombolo_bodies::items::PageBody;

use super::action::{SettlementKind, SettlementPreview};
use super::{ConflictFilter, Omission, Selected};
use crate::command::ShellCommand;
use crate::context::Context;
use crate::data::key;
use crate::data::model::{Conflict, ConflictExt, History, Labelled, item};
use crate::error::Error;
use crate::format;
use crate::url::with_query;
use crate::view::{NavSection, PageResult, Rendered};

#[derive(Template)]
#[template(path = "data/conflict_review.html")]
struct ReviewPage<'a> {
    cx: &'a Context,
    filter: ConflictFilter<'a>,
    action: SettlementKind,
    title: &'a str,
    steps: Vec<ReviewedConflict>,
    omissions: Vec<Omission>,
}

struct ReviewedConflict {
    conflict: Conflict,
    effect: SettlementPreview,
    token: String,
    command: ShellCommand,
}

pub(in crate::data) async fn show(cx: &Context) -> PageResult {
    let action = SettlementKind::requested(cx)?;
    let selection = match Selected::all(cx) {
        Ok(selection) => selection,
        Err(error) => return Rendered::refused(super::list(cx).await, error),
    };
    let mut steps = Vec::new();
    let mut omissions = Vec::new();
    for selected in selection {
        match plan(cx, action, &selected, &steps).await {
            Ok(step) => steps.push(step),
            Err(error) => omissions.push(Omission { selected, reason: error.to_string() }),
        }
    }
    let title = &format!("{} {}", action.label(), format::counted(steps.len() as u64, "conflict"));
    Rendered::page(
        NavSection::Conflicts,
        title,
        &ReviewPage { cx, filter: ConflictFilter::of(cx), action, title, steps, omissions },
    )
}

async fn plan(
    cx: &Context,
    action: SettlementKind,
    selected: &Selected,
    earlier: &[ReviewedConflict],
) -> Result<ReviewedConflict, Error> {
    let refused = |reason: &str| Error::Input(reason.to_owned());
    let History { version, conflicts, replaced, .. } =
        item::read_history(cx, &selected.table, &selected.key).await?;
    let conflict = find(cx, selected, conflicts).await?;
    if let Some(obstacle) = action.obstacle(&conflict) {
        return Err(refused(obstacle));
    }
    let competes = |ReviewedConflict { conflict: other, .. }: &ReviewedConflict| {
        other.table == conflict.table && other.key == conflict.key && other.path == conflict.path
    };
    if action == SettlementKind::Restore && earlier.iter().any(competes) {
        return Err(refused(
            "Another selected conflict restores this item. Only one value can be restored.",
        ));
    }
    Ok(ReviewedConflict {
        effect: action.effect(&conflict, &replaced),
        token: Selected::token(&conflict, &version),
        command: cx.command(&["conflicts", action.name()]).arg(&conflict.id),
        conflict,
    })
}

/// Finds the selected conflict, given those that its item's history lists.
pub(super) async fn find(
    cx: &Context,
    selected: &Selected,
    listed: Vec<Conflict>,
) -> Result<Conflict, Error> {
    let is_complete = listed.len() < item::HISTORY_ENTRIES;
    let conflict = match listed.into_iter().find(|conflict| conflict.id == selected.id) {
        None if !is_complete => search(cx, selected).await?,
        found => found,
    };
    conflict.ok_or_else(|| Error::Input("The item no longer has this conflict.".to_owned()))
}

/// Finds a conflict of an item that has more of them than its history lists.
async fn search(cx: &Context, selected: &Selected) -> Result<Option<Conflict>, Error> {
    let first = with_query(
        "/v1/conflicts?limit=1000",
        &[("table", &selected.table), ("key", &selected.key)],
    );
    let mut target = first.clone();
    loop {
        let PageBody::<Conflict> { items, next, .. } = cx.get(&target).await?;
        match (items.into_iter().find(|conflict| conflict.id == selected.id), next) {
            (None, Some(next)) => target = with_query(&first, &[("cursor", &next)]),
            (found, _) => return Ok(found),
        }
    }
}
