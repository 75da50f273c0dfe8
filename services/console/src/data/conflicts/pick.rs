//! Settles a conflict with fields from both writes.
//!
//! The confirmation carries the picks and the version of its preview, so it writes the shown value or nothing.

use askama::Template;

use super::combination::FieldPicks;
use super::review;
use super::{ConflictFilter, Selected};
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::data::condition::{changed, explained, if_match};
use crate::data::json::Json;
use crate::data::model::{Conflict, ConflictExt, Item, item};
use crate::data::ttl;
use crate::error::Error;
use crate::format;
use crate::time::TypedTime;
use crate::view::{NavSection, PageResult, Rendered};

#[derive(Template)]
#[template(path = "data/conflict_pick.html")]
struct Picker<'a> {
    cx: &'a Context,
    filter: ConflictFilter<'a>,
    conflict: Conflict,
    item: Item,
    combination: FieldPicks,
    value: Json,
    /// The item's other open conflicts, which the write closes too.
    others: u64,
}

pub(in crate::data) async fn show(cx: &Context) -> PageResult {
    let picker = Picker::read(cx, &Selected::all(cx)?[0]).await?;
    Rendered::page(NavSection::Conflicts, "Pick fields", &picker)
}

pub(in crate::data) async fn write(cx: &Context) -> PageResult {
    let selected = &Selected::all(cx)?[0];
    let written = async {
        let picker = Picker::read(cx, selected).await?;
        let target = item::target(&selected.table, &selected.key);
        let call = AdminCall::new("PUT", ttl::with_parameter(&target, Some(picker.deadline()?)));
        let call = call.body("application/json", picker.value.as_str());
        cx.send(if_match(call, &selected.version)?).await
    };
    match written.await {
        Ok(_) => Rendered::done(
            ConflictFilter::of(cx).link("conflicts"),
            "The picked fields were written, and the conflict is closed.",
        ),
        Err(error) => Rendered::refused(super::list(cx).await, explained(error)),
    }
}

impl<'a> Picker<'a> {
    async fn read(cx: &'a Context, selected: &Selected) -> Result<Self, Error> {
        let Selected { table, key, version, .. } = selected;
        let history = item::read_history(cx, table, key).await?;
        let is_current = |it: &Item| {
            it.version == history.version && (version.is_empty() || it.version == *version)
        };
        let item = item::read(cx, cx.region(), table, key).await?;
        let item = item.filter(is_current).ok_or_else(changed)?;
        let conflict = review::find(cx, selected, history.conflicts).await?;
        let sides = item.value.as_ref().zip(conflict.lost.value.as_ref());
        let (kept, lost) = sides.filter(|_| conflict.has_fields_to_pick()).ok_or_else(|| {
            Error::Input(
                "Picking needs an open last_write_wins conflict between two objects.".into(),
            )
        })?;
        let takes_lost = |at| cx.param(&format!("field-{at}")) == Some("lost");
        let (combination, value) = FieldPicks::of(kept, lost, &takes_lost)?;
        let others = item.conflicts.saturating_sub(1);
        Ok(Self { cx, filter: ConflictFilter::of(cx), conflict, item, combination, value, others })
    }

    fn deadline(&self) -> Result<TypedTime, Error> {
        Ok(ttl::typed(self.cx)?.unwrap_or(ttl::of(&self.item)))
    }

    fn ttl(&self) -> &str {
        self.cx.param("ttl_ms").unwrap_or_default()
    }

    fn token(&self) -> String {
        Selected::token(&self.conflict, &self.item.version)
    }

    fn command(&self) -> ShellCommand {
        let Conflict { table, key, .. } = &self.conflict;
        let command = self.cx.command(&["put"]).arg(table).arg(key).arg(self.value.as_str());
        ttl::with_option(command, self.deadline().ok()).option("--if-match", &self.item.version)
    }
}
