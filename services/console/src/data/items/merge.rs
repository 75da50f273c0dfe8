//! Saving a document, a set or a text writes only what the operator changed, on top of what others did meanwhile.
//!
//! If both changed the same field or the same words, the save is refused. The form then names what the page
//! shows as `reviewed`, and a second save overwrites only that.

use tombolo_bodies::problem::ProblemBody;

use super::field_changes::{FieldChanges, element_changes};
use super::form::ItemForm;
use super::text_edits::{self, TextEdit};
use crate::backend::{AdminCall, AdminReply};
use crate::context::Context;
use crate::data::condition::{changed, if_match};
use crate::data::json::Json;
use crate::data::model::{Item, item};
use crate::data::ttl;
use crate::error::Error;
use crate::format;

/// The code of a refusal that a second save overrides.
pub(super) const CONTESTED: &str = "concurrent_edit";
/// The times that a save reads a busy item.
const ATTEMPTS: usize = 5;
/// The places of a text that one save changes. Each is one call.
const TEXT_EDITS_MAX: usize = 1_000;

#[derive(PartialEq, Eq)]
pub(super) enum SaveOutcome {
    Written,
    Unchanged,
}

pub(super) async fn save(cx: &Context, form: &ItemForm<'_>) -> Result<SaveOutcome, Error> {
    if form.table.has_strings() {
        save_text(cx, form).await
    } else if form.table.has_fields() {
        save_document(cx, form).await
    } else {
        send_changes(cx, form, set_patch(form)?, None).await
    }
}

/// The patch of a document or a set that nobody else has changed.
pub(super) fn preview(form: &ItemForm<'_>) -> Option<String> {
    if !form.table.has_fields() {
        return set_patch(form).ok()?;
    }
    // Both texts are the viewer's. Parsing one whole bounds the depth of the comparison.
    serde_json::from_str::<serde_json::Value>(form.base).ok()?;
    let shown = Json::parse(form.base).ok()?;
    field_changes(form, Some(&shown), &form.table.field_types()).ok()?.body()
}

/// The field `reviewed` of a refused form that is shown beside `item`.
pub(super) fn review(form: &ItemForm<'_>, item: &Item) -> Option<String> {
    if !form.table.has_fields() {
        return Some(item.version.clone());
    }
    // A save may compare the fields in either way.
    let declared = form.table.field_types();
    let typed = field_changes(form, item.value.as_ref(), &declared).ok()?;
    let plain = field_changes(form, item.value.as_ref(), &as_plain(declared)).ok()?;
    Some(format!("{},{}", typed.review(), plain.review()))
}

/// Takes their types from declared fields, so that a save sets them.
fn as_plain(declared: Vec<(String, String)>) -> Vec<(String, String)> {
    declared.into_iter().map(|(pointer, _)| (pointer, String::new())).collect()
}

fn field_changes(
    form: &ItemForm<'_>,
    current: Option<&Json>,
    declared: &[(String, String)],
) -> Result<FieldChanges, Error> {
    let shown = Json::parse(form.base)?;
    let typed = Json::parse(&form.text)?;
    FieldChanges::of([Some(&shown), Some(&typed), current], declared)
}

fn set_patch(form: &ItemForm<'_>) -> Result<Option<String>, Error> {
    let [added, removed] = element_changes(&Json::parse(form.base)?, &Json::parse(&form.text)?)
        .ok_or_else(|| Error::Input("A set must be a JSON array.".to_owned()))?;
    let has_changed = !added.is_empty() || !removed.is_empty();
    Ok(has_changed.then(|| format!(r#"{{"add":[{added}],"remove":[{removed}]}}"#)))
}

async fn save_document(cx: &Context, form: &ItemForm<'_>) -> Result<SaveOutcome, Error> {
    let mut declared = form.table.field_types();
    for _ in 0..ATTEMPTS {
        let item = read(cx, form).await?;
        let changes = field_changes(form, item.value.as_ref(), &declared)?;
        let names =
            changes.contested.iter().map(|(pointer, _)| pointer.as_str()).collect::<Vec<_>>();
        let mut reviewed = cx.param("reviewed").unwrap_or_default().split(',');
        if !names.is_empty() && !reviewed.any(|review| review == changes.review()) {
            return Err(contested(&format!(
                "Someone else has changed {} too, so nothing was written. Save again to overwrite that change.",
                format::abridge(&names)
            )));
        }
        let version = changes.overwrites().then_some(item.version.as_str());
        match send_changes(cx, form, changes.body(), version).await {
            Err(error) if error.status() == 412 => {}
            // A field that is older than its declaration holds a plain value, and must be set.
            Err(error)
                if error.code() == Some("wrong_type_operation")
                    && declared.iter().any(|(_, name)| !name.is_empty()) =>
            {
                declared = as_plain(declared);
            }
            outcome => return outcome,
        }
    }
    Err(busy())
}

async fn send_changes(
    cx: &Context,
    form: &ItemForm<'_>,
    body: Option<String>,
    version: Option<&str>,
) -> Result<SaveOutcome, Error> {
    let body = match &body {
        Some(body) => body,
        None if ttl::typed(cx)?.is_none() => return Ok(SaveOutcome::Unchanged),
        None if form.table.has_fields() => r#"{"merge":{}}"#,
        None => r#"{"add":[]}"#,
    };
    patch(cx, form, body, version).await.map(|_| SaveOutcome::Written)
}

/// A patch edits one place. The last place goes first, so that the others keep their positions.
async fn save_text(cx: &Context, form: &ItemForm<'_>) -> Result<SaveOutcome, Error> {
    let mut text = form.base_text();
    let mut edits = bounded(text_edits::typed(&text, &form.text))?;
    let mut outcome = SaveOutcome::Unchanged;
    let mut error = busy();
    'attempts: for _ in 0..ATTEMPTS {
        let Item { value, mut version, .. } = read(cx, form).await?;
        let current = value.and_then(|value| value.string()).ok_or_else(changed)?;
        edits = match text_edits::moved(edits, &text, &current) {
            Some(edits) => edits,
            None if cx.param("reviewed") == Some(&version) => {
                bounded(text_edits::typed(&current, &form.text))?
            }
            None => {
                error = contested(
                    "Someone else has edited the same words. Copy all their changes from the value into your text: saving again makes the text equal to yours.",
                );
                break;
            }
        };
        text = current;
        while let Some(edit) = edits.last() {
            match patch(cx, form, &text_patch(&text, edit), Some(&version)).await {
                Ok(reply) => version = reply.etag.unwrap_or_default(),
                Err(refusal) if refusal.status() == 412 => continue 'attempts,
                Err(refusal) => {
                    error = refusal;
                    break 'attempts;
                }
            }
            text.replace_range(edit.range.clone(), &edit.text);
            edits.pop();
            outcome = SaveOutcome::Written;
        }
        return Ok(outcome);
    }
    if let (SaveOutcome::Written, Error::Refused(problem)) = (outcome, &mut error) {
        problem.title = "Only some of your changes were saved".into();
    }
    Err(error)
}

fn bounded(edits: Vec<TextEdit>) -> Result<Vec<TextEdit>, Error> {
    if edits.len() <= TEXT_EDITS_MAX {
        return Ok(edits);
    }
    Err(Error::Input(format!(
        "One save changes at most {TEXT_EDITS_MAX} places of a text. Save in parts, or use `tombolo put`."
    )))
}

fn text_patch(text: &str, edit: &TextEdit) -> String {
    let at = text[..edit.range.start].encode_utf16().count();
    let count = text[edit.range.clone()].encode_utf16().count();
    let inserted = Json::text(&edit.text);
    format!(
        r#"{{"delete":{{"at":{at},"count":{count}}},"insert":{{"at":{at},"text":{inserted}}}}}"#
    )
}

async fn read(cx: &Context, form: &ItemForm<'_>) -> Result<Item, Error> {
    item::read(cx, cx.region(), &form.table.name, &form.key).await?.ok_or_else(changed)
}

/// Without a version the item must still exist, or the patch would create a part of it.
async fn patch(
    cx: &Context,
    form: &ItemForm<'_>,
    body: &str,
    version: Option<&str>,
) -> Result<AdminReply, Error> {
    let call = AdminCall::new("PATCH", form.target(cx)?).body("application/json", body);
    let call = call.header("prefer", "return=minimal");
    let call = match version {
        Some(version) => if_match(call, version)?,
        None => call.header("if-match", "*"),
    };
    // The save of a text takes several patches, and each names the version that it follows.
    cx.send(if form.table.has_strings() { call } else { form.keyed(call) }).await
}

fn contested(detail: &str) -> Error {
    refusal(CONTESTED, detail)
}

fn busy() -> Error {
    refusal(
        "",
        "Others write this item faster than the console can compare it. Save again, or send a patch.",
    )
}

fn refusal(code: &'static str, detail: &str) -> Error {
    Error::Refused(Box::new(ProblemBody {
        status: 412,
        code: code.into(),
        title: "Concurrent change".into(),
        detail: detail.to_owned(),
        ..ProblemBody::default()
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_save_of_too_many_places_is_refused() {
        let edits =
            |count| (0..count).map(|at| TextEdit { range: at..at, text: "x".into() }).collect();
        assert!(bounded(edits(TEXT_EDITS_MAX)).is_ok());
        assert!(bounded(edits(TEXT_EDITS_MAX + 1)).is_err());
    }
}
