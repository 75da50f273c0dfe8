//! A Redis key may hold a million elements, or bytes that are no text. Pages read it in parts, change one element at
//! a time, and offer no field for a value that they show escaped or truncated.

use tombolo_bodies::redis::{RedisElementBody, RedisKeyBody};

use super::columns::{ItemRow, ValueCell};
use super::{detail, text_edits, write};
use crate::backend::AdminCall;
use crate::context::Context;
use crate::data::json::{Json, excerpt};
use crate::data::model::{Item, Table, item};
use crate::data::paging::{Pager, ROWS_MAX, with_filled};
use crate::data::{key, ttl};
use crate::error::Error;
use crate::format;
use crate::time::TypedTime;
use crate::url::with_query;
use crate::view::{PageResult, Rendered};

/// A larger key is never read whole.
const WHOLE_KEY_BYTES_MAX: u64 = 512 << 10;
/// The elements that a row of the list shows.
const PREVIEW_ELEMENTS: &str = "8";

/// A type of Redis, with the words for its parts. A word is empty if the type lacks that part.
pub(super) struct RedisType {
    pub(super) id: &'static str,
    pub(super) label: &'static str,
    pub(super) name: &'static str,
    pub(super) value: &'static str,
}

/// The types that the console creates.
pub(super) static TYPES: [RedisType; 5] = [
    RedisType { id: "string", label: "String", name: "", value: "Value" },
    RedisType { id: "hash", label: "Hash", name: "Field", value: "Value" },
    RedisType { id: "list", label: "List", name: "Index", value: "Value" },
    RedisType { id: "set", label: "Set", name: "Member", value: "" },
    RedisType { id: "zset", label: "Sorted set", name: "Member", value: "Score" },
];
static STREAM: RedisType = RedisType { id: "stream", label: "Stream", name: "Id", value: "Fields" };

impl RedisType {
    pub(super) fn of(id: &str) -> &'static Self {
        TYPES.iter().find(|kind| kind.id == id).unwrap_or(&STREAM)
    }

    pub(super) fn edits_elements(&self) -> bool {
        !matches!(self.id, "string" | "stream")
    }

    /// False if the key numbers its elements itself.
    pub(super) fn has_names(&self) -> bool {
        self.edits_elements() && self.id != "list"
    }
}

/// Some elements of a key.
pub(super) struct RedisPage {
    pub(super) body: RedisKeyBody,
    pub(super) kind: &'static RedisType,
}

impl RedisPage {
    pub(super) fn is_large(&self) -> bool {
        self.body.bytes > WHOLE_KEY_BYTES_MAX
    }

    pub(super) fn is_binary(&self) -> bool {
        self.body.elements.iter().any(|element| element.binary)
    }

    pub(super) fn size(&self) -> String {
        let length = self.body.length as u64;
        match self.kind.id {
            "string" => format::bytes(self.body.bytes),
            "hash" => format::counted(length, "field"),
            "set" | "zset" => format::counted(length, "member"),
            "stream" => format::counted(length, "entry").replace("entrys", "entries"),
            _ => format::counted(length, "element"),
        }
    }

    pub(super) fn pager(&self, link: &str) -> Pager {
        let end = self.body.start + self.body.elements.len();
        let next = (end < self.body.length).then(|| end.to_string());
        Pager::new(link, (self.body.start > 0).then_some(""), next)
    }

    fn preview(&self) -> String {
        let text = |RedisElementBody { name, value, .. }: &RedisElementBody| match self.kind.id {
            "string" | "list" => excerpt(value),
            "set" | "stream" => excerpt(name),
            _ => excerpt(&format!("{name}: {value}")),
        };
        let mut parts: Vec<_> = self.body.elements.iter().map(text).collect();
        if parts.len() < self.body.length {
            parts.push("…".to_owned());
        }
        excerpt(&parts.join(", "))
    }
}

/// A text as a hidden field carries it unharmed.
pub(super) fn hidden(text: &str) -> Json {
    Json::text(text)
}

fn target(table: &str, key: &str) -> String {
    with_query(&(Table::target(table) + "/redis-key"), &[("key", key)])
}

/// Reads a page of the copy in `region`. The item has no value.
pub(super) async fn read_page(
    cx: &Context,
    region: &str,
    table: &str,
    key: &str,
    query: &[(&str, &str)],
) -> Result<Option<(Item, RedisPage)>, Error> {
    let call = AdminCall::get(with_filled(&target(table, key), query));
    let reply = match cx.send(if region == cx.region() { call } else { call.at(region) }).await {
        Err(error) if error.code() == Some("no_such_item") => return Ok(None),
        reply => reply?,
    };
    let body: RedisKeyBody = reply.json()?;
    Ok(Some((reply.json()?, RedisPage { kind: RedisType::of(&body.r#type), body })))
}

/// Reads this region's item of any type. A Redis key comes with the requested page, and a large one without its value.
pub(super) async fn read_bounded(
    cx: &Context,
    table: &Table,
    key: &str,
) -> Result<(Option<Item>, Option<RedisPage>), Error> {
    let mut page = None;
    if table.is_redis() {
        let limit = ROWS_MAX.to_string();
        let from = key::typed(cx.param("from").unwrap_or_default());
        let query = [
            ("limit", &*limit),
            ("from", &from),
            ("cursor", cx.param("cursor").unwrap_or_default()),
        ];
        match read_page(cx, cx.region(), &table.name, key, &query).await? {
            None => return Ok((None, None)),
            Some((item, large)) if large.is_large() => return Ok((Some(item), Some(large))),
            Some((_, small)) => page = Some(small),
        }
    }
    Ok((item::read(cx, cx.region(), &table.name, key).await?, page))
}

/// The rows of `keys`, with the type, the size and the beginning of each.
pub(super) async fn rows(cx: &Context, table: &str, keys: Vec<Item>) -> Vec<ItemRow> {
    let cell = |text, kind| ValueCell { text, kind };
    let mut rows = Vec::new();
    for listed in keys {
        match read_page(cx, cx.region(), table, &listed.key, &[("limit", PREVIEW_ELEMENTS)]).await {
            Ok(None) => {}
            Ok(Some((item, page))) => {
                let label =
                    page.kind.label.to_owned() + if page.is_binary() { ", binary" } else { "" };
                let cells = vec![
                    cell(label, "string"),
                    cell(page.size(), "string"),
                    cell(page.preview(), "json"),
                ];
                rows.push(ItemRow { item, cells });
            }
            Err(error) => {
                rows.push(ItemRow {
                    item: listed,
                    cells: vec![cell(format!("Not read: {error}"), "absent")],
                });
            }
        }
    }
    rows
}

/// Sends the form of one element, or of the deadline.
pub(super) async fn send(cx: &Context, table: &str, key: &str, action: &str) -> Result<(), Error> {
    let [name, expected] = ["name", "expected"].map(|name| cx.param(name).unwrap_or_default());
    // A new name is taken as it is typed. The others come from hidden fields.
    let name = if matches!(action, "set" | "remove") { key::typed(name) } else { name.to_owned() };
    let expected = key::typed(expected);
    let deadline = ttl::typed(cx)?;
    if action == "expire" && deadline.is_none() {
        return Err(Error::Input("Type when the key expires, or “never”.".to_owned()));
    }
    let body = serde_json::json!({
        "action": action,
        "type": cx.required("type")?,
        "name": name,
        "value": text_edits::restored(&expected, cx.param("element").unwrap_or_default()),
        "expected": expected,
        "expires_at_ms": deadline.and_then(TypedTime::at_ms),
    });
    cx.send(AdminCall::new("PATCH", target(table, key)).json(&body)).await.map(drop)
}

pub(in crate::data) async fn edit(cx: &Context) -> PageResult {
    let table = Table::requested(cx).await?;
    let key = cx.required("key")?;
    let action = cx.required("edit")?;
    if let Err(error) = send(cx, &table.name, key, action).await {
        return Rendered::refused(detail::show(cx, Some(&error)).await, error);
    }
    let notice = match action {
        "set" => "The element was changed.",
        "remove" => "The element was removed.",
        "expire" => "The expiry was changed.",
        _ => "The element was added.",
    };
    write::done(cx, &table, key, notice).await
}
