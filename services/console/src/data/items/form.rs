//! The form that writes an item, as a REST call and as a command.
//!
//! With the field `base`, which holds the value that the page showed, the form of a document, a set or a text
//! writes only its [differences](super::merge). Without it, the form replaces the version that it names.

use std::hash::{BuildHasher as _, RandomState};

use super::{merge, text_edits};
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::data::condition::if_match;
use crate::data::json::Json;
use crate::data::model::{Item, ItemExt, Table, item};
use crate::data::{key, ttl};
use crate::error::Error;
use crate::time::TypedTime;
use crate::url::with_query;

/// A command reads a longer value from a file.
const INLINE_BYTES: usize = 1_000;
/// A form carries such a value twice, percent-encoded, and must fit one request.
const EDITED_BYTES_MAX: usize = 512 << 10;

/// A write as its form holds it.
pub(super) struct ItemForm<'a> {
    pub(super) table: &'a Table,
    pub(super) key: String,
    /// The new value, a patch, an element, or the amount to add to a counter.
    pub(super) text: String,
    /// True if `text` is the content of a string, and no JSON.
    pub(super) is_plain: bool,
    /// The JSON that was shown; empty if the write needs none.
    pub(super) base: &'a str,
    /// The floor of a new bounded counter; empty for the default.
    pub(super) floor: &'a str,
    /// The version that was shown; empty if there was no item.
    pub(super) version: &'a str,
    /// The deadline as it was typed.
    pub(super) ttl: &'a str,
    /// The deadline that a `PUT` must repeat.
    pub(super) kept: Option<TypedTime>,
    /// `merge` or `operations` for a document, `add` or `remove` for a set, else empty.
    pub(super) patch: &'a str,
    /// The idempotency key that all saves of this form share. A new one comes with each reading of the item.
    pub(super) save_key: String,
}

impl<'a> ItemForm<'a> {
    pub(super) fn of(table: &'a Table, key: &str, item: Option<&'a Item>) -> Self {
        let edited = item.filter(|item| item.is_editable() && !table.takes_increments());
        let value = edited.and_then(|item| item.values().pop());
        let text = match value {
            Some(value) if table.has_strings() => value.string().unwrap_or_default(),
            Some(value) => value.pretty(),
            None => table.empty_value().to_owned(),
        };
        let needs_base = table.merges_edits() || table.has_strings();
        let form = Self {
            table,
            key: key.to_owned(),
            text,
            is_plain: table.has_strings(),
            base: value.filter(|_| needs_base).map_or("", Json::as_str),
            floor: "",
            version: item.map_or("", |item| &item.version),
            ttl: "",
            kept: None,
            patch: "",
            save_key: new_save_key(),
        };
        form.keeping_deadline(item)
    }

    /// The form of a new item has a typed key and no `version`. Other forms have the key in their URL.
    pub(super) fn submitted(cx: &'a Context, table: &'a Table) -> Self {
        let [key, base, floor, version, ttl, patch] =
            ["key", "base", "floor", "version", "ttl_ms", "patch"]
                .map(|name| cx.param(name).unwrap_or_default());
        let key = if cx.param("version").is_some() { key.to_owned() } else { key::typed(key) };
        let (text, is_plain) = match cx.param("value") {
            Some(text) => (text.to_owned(), cx.param("format") == Some("text")),
            None => (String::new(), false),
        };
        Self {
            table,
            key,
            text,
            is_plain,
            base,
            floor: floor.trim(),
            version,
            ttl,
            kept: None,
            patch,
            save_key: cx.param("save").unwrap_or_default().to_owned(),
        }
    }

    /// Makes a `PUT` keep the deadline of `item`. An item without one must not get the table's default.
    pub(super) fn keeping_deadline(self, item: Option<&Item>) -> Self {
        let kept = item.filter(|item| item.expires_at.is_some() || self.table.ttl_ms.is_some());
        Self { kept: kept.filter(|_| self.replaces()).map(ttl::of), ..self }
    }

    /// True if the write puts a whole value in place of another.
    pub(super) fn replaces(&self) -> bool {
        !self.version.is_empty() && !self.is_patch() && !self.merges()
    }

    /// True if only the differences from `base` are written.
    pub(super) fn merges(&self) -> bool {
        self.table.merges_edits() && !self.base.is_empty() && self.patch.is_empty()
    }

    pub(super) fn is_too_large(&self) -> bool {
        self.base.len() > EDITED_BYTES_MAX
    }

    /// True if the write creates a bounded counter.
    pub(super) fn creates_floor(&self) -> bool {
        self.table.has_floors() && self.version.is_empty()
    }

    /// True if the write adds an amount.
    pub(super) fn is_counter(&self) -> bool {
        self.table.takes_increments() && !self.creates_floor()
    }

    fn is_patch(&self) -> bool {
        self.is_counter() || !self.patch.is_empty()
    }

    /// The URL of the page `path` for this item.
    pub(super) fn link(&self, path: &str) -> String {
        with_query(path, &[("table", &self.table.name), ("key", &self.key)])
    }

    /// The meaning of an empty deadline.
    pub(super) fn ttl_hint(&self) -> String {
        match self.table.ttl() {
            _ if !self.version.is_empty() => "Left empty, the expiry stays as it is.".to_owned(),
            Some(ttl) => format!("Left empty, it expires after {ttl}."),
            None => "Left empty, it never expires.".to_owned(),
        }
    }

    pub(super) fn command(&self, cx: &Context) -> ShellCommand {
        let sends_changes = self.merges() && !self.table.has_strings();
        let is_patch = self.is_patch() || sends_changes;
        let body = if sends_changes { merge::preview(self) } else { self.body().ok() };
        let body = match &body {
            Some(body) if body.len() <= INLINE_BYTES => body,
            Some(_) => "@value.json",
            None if self.is_counter() => r#"{"increment":AMOUNT}"#,
            None if self.creates_floor() => r#"{"floor":FLOOR,"value":VALUE}"#,
            None if is_patch => "PATCH",
            None => "VALUE",
        };
        let verb = if is_patch { "patch" } else { "put" };
        let key = if self.key.is_empty() { "KEY" } else { &self.key };
        let command = cx.command(&[verb]).arg(&self.table.name).arg(key).arg(body);
        let command = if self.patch == "merge" { command.flag("--merge") } else { command };
        let command = ttl::with_option(command, ttl::typed(cx).ok().flatten().or(self.kept));
        match self.version {
            "" => command.flag("--if-absent"),
            _ if is_patch => command,
            version => command.option("--if-match", version),
        }
    }

    /// The string that was shown.
    pub(super) fn base_text(&self) -> String {
        serde_json::from_str(self.base).unwrap_or_default()
    }

    fn body(&self) -> Result<String, Error> {
        let integer = |name: &str, text: &str| {
            let refused = |_| Error::Input(format!("The {name} must be a 64-bit integer."));
            text.trim().parse::<i64>().map_err(refused)
        };
        if self.creates_floor() {
            let floor = if self.floor.is_empty() { 0 } else { integer("floor", self.floor)? };
            Ok(format!(r#"{{"floor":{floor},"value":{}}}"#, integer("value", &self.text)?))
        } else if self.is_counter() {
            Ok(format!(r#"{{"increment":{}}}"#, integer("amount", &self.text)?))
        } else if matches!(self.patch, "add" | "remove") {
            Ok(format!(r#"{{"{}":[{}]}}"#, self.patch, Json::or_text(&self.text)))
        } else if self.is_plain {
            Ok(Json::text(&text_edits::restored(&self.base_text(), &self.text)).to_string())
        } else {
            Ok(Json::parse(&self.text)?.to_string())
        }
    }

    /// The REST target, with the deadline.
    pub(super) fn target(&self, cx: &Context) -> Result<String, Error> {
        let target = item::target(&self.table.name, &self.key);
        Ok(ttl::with_parameter(&target, ttl::typed(cx)?.or(self.kept)))
    }

    /// Gives a patch the form's key, so that a second save after an unknown outcome adds to no counter again.
    pub(super) fn keyed(&self, call: AdminCall) -> AdminCall {
        if self.save_key.is_empty() { call } else { call.header("idempotency-key", &self.save_key) }
    }

    pub(super) fn call(&self, cx: &Context) -> Result<AdminCall, Error> {
        let method = if self.is_patch() { "PATCH" } else { "PUT" };
        let media =
            if self.patch == "merge" { "application/merge-patch+json" } else { "application/json" };
        let call = AdminCall::new(method, self.target(cx)?).body(media, self.body()?);
        match self.version {
            "" => Ok(call.header("if-none-match", "*")),
            // A patch overwrites only what it names, and a busy item would fail a condition on its version.
            // It must not create an expired item anew, without the deadline.
            _ if self.is_patch() => Ok(self.keyed(call.header("if-match", "*"))),
            version => if_match(call, version),
        }
    }
}

fn new_save_key() -> String {
    let random = RandomState::new();
    format!("{:016x}{:016x}", random.hash_one(0), random.hash_one(1))
}
