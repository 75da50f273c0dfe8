//! These schemas describe items and their operations.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value as Json;
use utoipa::ToSchema;
use utoipa::openapi::schema::{
    AnyOfBuilder, ArrayBuilder, KnownFormat, ObjectBuilder, Schema, SchemaFormat, SchemaType,
};
use utoipa::openapi::{RefOr, Type};

/// An item with its value or its siblings.
#[derive(Serialize, ToSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "it is a shape; answers are written by hand")]
pub(super) enum Item {
    One(ItemWithValue),
    Several(ItemWithSiblings),
}

/// An item with one value.
#[derive(Serialize, ToSchema)]
pub(super) struct ItemWithValue {
    key: String,
    /// For a Redis key that `key` escapes: its bytes.
    #[schema(required = false)]
    key_base64: String,
    #[schema(required = false)]
    r#type: RedisType,
    #[schema(required = false)]
    encoding: RedisEncoding,
    #[schema(value_type = Json)]
    value: Json,
    /// True if concurrent increments have taken a counter out of range. The value is then the nearest limit.
    #[schema(required = false, schema_with = yes)]
    clamped: bool,
    /// For a bounded counter: its lowest value.
    #[schema(required = false)]
    floor: i64,
    /// For a bounded counter: the amount that each region may take. A region without a share is left out.
    #[schema(required = false)]
    shares: BTreeMap<String, i64>,
    /// The version for conditions.
    version: String,
    /// The time of the winning write, by its author's hybrid clock: RFC 3339 with milliseconds.
    #[schema(format = DateTime)]
    written_at: String,
    /// The region in which it was written.
    written_in: String,
    /// The item's deadline, if it has one.
    #[schema(required = false, format = DateTime)]
    expires_at: String,
    /// The number of open conflicts, if there are any. The version covers their losing values: a write with
    /// it as `If-Match` replaces them, and an unconditional write leaves them.
    #[schema(required = false, minimum = 1)]
    conflicts: u64,
}

/// The type of a Redis key. A hash is an object, a zset an object of scores, and a set or a list an array.
/// A stream is an array of objects with `id` and `fields`.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[expect(dead_code, reason = "it is a shape; answers are written by hand")]
pub(in crate::openapi) enum RedisType {
    String,
    Hash,
    Set,
    Zset,
    List,
    Stream,
}

/// The encoding of all strings of a Redis value, if any of them is not UTF-8.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[expect(dead_code, reason = "it is a shape; answers are written by hand")]
pub(in crate::openapi) enum RedisEncoding {
    Base64,
}

/// An item of a `siblings` table that was written in several regions at the same time.
#[derive(Serialize, ToSchema)]
pub(super) struct ItemWithSiblings {
    key: String,
    /// The values, in the order in which they were written.
    #[schema(min_items = 2)]
    siblings: Vec<Sibling>,
    /// The version for conditions. As `If-Match` it covers all siblings.
    version: String,
    /// The time of the latest write.
    #[schema(format = DateTime)]
    written_at: String,
    /// The region in which it was written.
    written_in: String,
    /// The item's deadline, if it has one.
    #[schema(required = false, format = DateTime)]
    expires_at: String,
}

/// One of several concurrent values.
#[derive(Serialize, ToSchema)]
pub(in crate::openapi) struct Sibling {
    #[schema(value_type = Json)]
    value: Json,
    #[schema(format = DateTime)]
    written_at: String,
    written_in: String,
}

/// A page of items.
#[derive(Serialize, ToSchema)]
#[expect(clippy::struct_field_names, reason = "the field is a member of the answer")]
pub(super) struct Items {
    items: Vec<Item>,
    /// The number of rows that the page covers, with the deleted and the filtered ones.
    /// It may be missing if a region of an earlier release has served the page.
    #[schema(required = false)]
    examined: u64,
    /// The `cursor` of the next page; null on the last page.
    #[schema(required)]
    next: Option<String>,
    /// The position from which the change feed continues this page's view.
    /// It is missing if a region of an earlier release has served the page.
    #[schema(required = false)]
    position: String,
}

/// A page of items without their values.
#[derive(Serialize, ToSchema)]
pub(super) struct Keys {
    items: Vec<ItemKey>,
    /// The number of rows that the page covers, with the deleted and the filtered ones.
    examined: u64,
    /// The `cursor` of the next page; null on the last page.
    #[schema(required)]
    next: Option<String>,
    /// The position from which the change feed continues this page's view.
    position: String,
}

/// A page of a count.
#[derive(Serialize, ToSchema)]
#[expect(clippy::struct_field_names, reason = "the field is a member of the answer")]
pub(super) struct Count {
    /// The number of matching items in this page.
    count: u64,
    /// The number of rows that the page covers, with the deleted and the filtered ones.
    examined: u64,
    /// The `cursor` of the next page; null on the last page.
    #[schema(required)]
    next: Option<String>,
    /// The position from which the change feed continues this page's view.
    position: String,
}

/// An item without its value.
#[derive(Serialize, ToSchema)]
struct ItemKey {
    key: String,
    /// For a Redis key that `key` escapes: its bytes.
    #[schema(required = false)]
    key_base64: String,
    version: String,
    /// The item's deadline, if it has one.
    #[schema(required = false, format = DateTime)]
    expires_at: String,
    /// The number of open conflicts, as in a read.
    #[schema(required = false, minimum = 1)]
    conflicts: u64,
}

/// A JSON merge patch of a document (RFC 7396). A null removes its field.
#[derive(Serialize, ToSchema)]
#[schema(value_type = Object)]
pub(super) struct MergePatch(Json);

/// The result of a PUT, or of a PATCH whose value is omitted.
#[derive(Serialize, ToSchema)]
pub(super) struct Written {
    key: String,
    /// For a Redis key that `key` escapes: its bytes.
    #[schema(required = false)]
    key_base64: String,
    /// For `max` and `min` tables: the winning value, which may differ from the written one.
    #[schema(value_type = Json, required = false)]
    value: Json,
    /// For `siblings` tables: all values, if the write left others beside it. The version covers them too.
    #[schema(required = false)]
    siblings: Vec<Sibling>,
    version: String,
    /// The item's deadline, if it has one.
    #[schema(required = false, format = DateTime)]
    expires_at: String,
    /// The number of open conflicts, as in a read.
    #[schema(required = false, minimum = 1)]
    conflicts: u64,
}

/// An item after an operation.
#[derive(Serialize, ToSchema)]
pub(super) struct Operated {
    key: String,
    /// The value after the operation, here.
    #[schema(value_type = Json)]
    value: Json,
    version: String,
    /// The item's deadline, if it has one.
    #[schema(required = false, format = DateTime)]
    expires_at: String,
    /// The number of open conflicts, as in a read.
    #[schema(required = false, minimum = 1)]
    conflicts: u64,
}

/// One or more operations of the table's data type, applied together. Those of another type get 422.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Operations {
    /// The amount to add to a counter. For a document: the amounts, by the JSON pointer of each counter.
    #[schema(required = false, schema_with = amounts)]
    increment: Json,
    /// The amount to subtract from a counter. A bounded counter refuses to go below its floor.
    #[schema(required = false)]
    decrement: i64,
    /// The elements to add to a set. They must not be in `remove`. For a document: by JSON pointer.
    #[schema(required = false, schema_with = elements)]
    add: Vec<Json>,
    /// The elements to remove from a set. For a document: by JSON pointer.
    #[schema(required = false, schema_with = elements)]
    remove: Vec<Json>,
    /// True to enable a flag.
    #[schema(required = false, schema_with = yes)]
    enable: bool,
    /// True to disable a flag. It excludes `enable`.
    #[schema(required = false, schema_with = yes)]
    disable: bool,
    #[schema(required = false)]
    merge: MergePatch,
    /// The JSON pointers of the fields to remove from a document.
    #[schema(required = false)]
    unset: Vec<String>,
    /// The new values of fields of a document, by JSON pointer.
    #[schema(required = false, value_type = Object)]
    set: Json,
    #[schema(required = false)]
    insert: Insertion,
    #[schema(required = false)]
    delete: Deletion,
}

/// An insertion into a text. It follows the `delete` of the same patch.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Insertion {
    /// The position, in UTF-16 code units from 0.
    at: u32,
    text: String,
}

/// A deletion from a text.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Deletion {
    /// The position, in UTF-16 code units from 0.
    at: u32,
    /// The number of code units.
    count: u32,
}

fn elements() -> Schema {
    let types = [Type::String, Type::Number, Type::Boolean, Type::Null];
    let scalar = ObjectBuilder::new().schema_type(SchemaType::from_iter(types));
    whole_or_by_pointer(ArrayBuilder::new().items(scalar).build().into())
}

fn amounts() -> Schema {
    let format = SchemaFormat::KnownFormat(KnownFormat::Int64);
    whole_or_by_pointer(ObjectBuilder::new().schema_type(Type::Integer).format(Some(format)).into())
}

/// Describes an operand for a whole item, or an object of operands for a document's fields.
fn whole_or_by_pointer(operand: Schema) -> Schema {
    let by_pointer = ObjectBuilder::new().additional_properties(Some(RefOr::T(operand.clone())));
    AnyOfBuilder::new().item(operand).item(by_pointer).build().into()
}

pub(in crate::openapi) fn yes() -> Schema {
    ObjectBuilder::new().schema_type(Type::Boolean).enum_values(Some([true])).build().into()
}
