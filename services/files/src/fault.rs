//! Faults of a file of items, in plain words.

use std::io;

use tombolo_datatypes::{JsonFault, JsonText};
use tombolo_replication::KeyError;

use crate::TextPosition;
use crate::members::excerpt;
use crate::quoting::NO_QUOTING;
use crate::unsupported::UnsupportedFormat;

/// The failure of a file, with its name. The name may be "standard input".
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum NamedFileError {
    #[error("cannot read {name}: {source}")]
    Unopened { name: String, source: io::Error },
    #[error("{name}: {error}")]
    Invalid { name: String, error: LocatedFault },
}

/// A fault and its place. The whole file is refused.
#[derive(Debug, thiserror::Error)]
#[error("{at}: {fault}")]
pub struct LocatedFault {
    /// The place.
    pub at: TextPosition,
    /// The fault.
    pub fault: FileFault,
}

/// A reason to refuse a file.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum FileFault {
    #[error("read error: {0}")]
    Unreadable(io::Error),
    #[error("the gzip data is cut off or damaged: {0}")]
    Gzip(io::Error),
    #[error("{fault}; {advice}")]
    Advised { fault: Box<Self>, advice: &'static str },

    /// Bytes that are invalid in the file's encoding.
    #[error(
        "the text is not valid {encoding}; save it as UTF-8, or name its encoding, such as \
         --encoding windows-1252"
    )]
    Encoding { encoding: &'static str },
    #[error("the file is UTF-32; save it as UTF-8")]
    Utf32,
    /// An archive or a compressed file.
    #[error("the file is {what}")]
    Packed { what: &'static str },
    #[error("{0}")]
    Unsupported(UnsupportedFormat),
    #[error("unexpected NUL character; the file is binary or has another encoding")]
    Nul,

    /// `[1,]`
    #[error("trailing comma; remove it")]
    CommaAfterLast,
    /// `[1 2]`
    #[error("expected a comma or a colon")]
    NoComma,
    /// `[1],`
    #[error("unexpected comma between items; remove it, or put the items in [ ]")]
    LooseComma,
    /// `{a:1}`
    #[error("a field name needs double quotes")]
    NameWithoutQuotes,
    /// `{"a" 1}`
    #[error("expected a colon after the field name")]
    NoColon,
    /// `'a'`
    #[error("unexpected single quote; JSON needs double quotes")]
    SingleQuote,
    /// `“a”`
    #[error("unexpected typographic quote; JSON needs straight double quotes")]
    TypographicQuote,
    /// `// why`
    #[error("JSON does not allow comments")]
    Comment,
    /// `None`, `NaN`
    #[error("{word:?} is not a JSON value; a string needs double quotes")]
    BareWord { word: String },
    /// A line break within quotes.
    #[error("unterminated string; close the quote, or write the line break as \\n")]
    OpenText,
    /// Any other unexpected character.
    #[error("unexpected character {character:?}")]
    Character { character: char },
    /// The file ends within a value.
    #[error("unterminated value; a closing bracket, brace or quote is missing")]
    Unclosed,
    /// Another fault of JSON.
    #[error("{0}")]
    Json(JsonFault),
    /// An entry that exceeds every region's size limit.
    #[error("the entry exceeds {bytes_max} bytes; a closing bracket or quote may be missing")]
    TooLong { bytes_max: usize },

    /// A value in place of an item.
    #[error("expected an item: {{\"key\":…,\"value\":…}}")]
    NoItem,
    /// An object that is neither an item nor a row.
    #[error(
        "the object has no `key` field; write {{\"key\":…,\"value\":…}}, or choose the key field \
         with --key NAME"
    )]
    NoKey,
    #[error("the item has no `value` field")]
    NoValue,
    #[error(
        "a redis table loads only strings of UTF-8 text; `tombolo export --whole` keeps other keys"
    )]
    NoRedisText,
    /// An item with an unknown member.
    #[error("unknown field {name:?}; pass `--key key` to store all other fields as the value")]
    UnknownMember { name: String },
    #[error("the key field {name:?} (from --key) is missing")]
    NoKeyMember { name: String },
    /// `{"id":1,"value":5}` beside `{"id":2,"value":6,"unit":"kg"}`.
    #[error(
        "some rows have only a key and `value`, and others have more fields; give all rows the same form"
    )]
    MixedRows,
    #[error("a key must be a string or a number")]
    KeyKind,
    #[error("the key is empty")]
    EmptyKey,
    #[error("{0}")]
    Key(#[from] KeyError),
    #[error("the key {key:?} appears twice, first on line {first}")]
    KeyTwice { key: String, first: u64 },
    #[error("`expires_at` must be a time such as 2030-01-31T12:00:00Z")]
    Expiry,
    /// A malformed list of siblings.
    #[error("`siblings` must be a list of {{\"value\":…}}")]
    Siblings,
    #[error("the item has several values, which only a `siblings` table can store")]
    UnsupportedSiblings,
    /// An object of keys and values beside something else.
    #[error(
        "several objects have no `key` field; write {{\"key\":…,\"value\":…}}, or choose the key \
         field with --key NAME"
    )]
    SeveralObjects,
    /// A region's response that holds no items.
    #[error("expected items, but found {what}")]
    OtherAnswer { what: &'static str },
    #[error(
        "unexpected field {name:?} next to `items`; expected a page of a scan, or an object that \
         maps keys to values"
    )]
    UnknownPageMember { name: String },

    #[error("expected an object")]
    NoRecord,
    #[error(
        "the object seems to wrap records in {name:?}; {remedy}, or pass --format object to load each \
         field as an item"
    )]
    Wrapper { name: String, remedy: &'static str },
    #[error("the field {name:?} has a value that {store} does not write: {value}")]
    TypedValue { name: String, value: String, store: &'static str },
    #[error(
        "DynamoDB's JSON does not name its keys; pass --key PARTITION, and --key SORT if the table \
         has a sort key; the attributes are: {attributes}"
    )]
    NoKeyAttribute { attributes: String },
    #[error("expected a GeoJSON feature: {{\"type\":\"Feature\",…}}")]
    NoFeature,
    #[error(
        "the GeoJSON feature has no `id`; choose a key with --key /properties/NAME; the properties \
         are: {properties}"
    )]
    NoFeatureId { properties: String },
    #[error("expected a CouchDB document, with a string as its `_id`")]
    NoDocumentId,
    #[error("CouchDB's row has no document; fetch the rows with include_docs=true")]
    RowWithoutDocument,
    #[error(
        "the attachment {name:?} has no data; make the dump with attachments=true, or with `couchbackup --attachments`"
    )]
    AttachmentStub { name: String },
    #[error("a `revisions` table keeps a CouchDB document under its `_id`; leave --key out")]
    RevisionKey,

    #[error("CSV and TSV take only one --key")]
    SeveralKeyColumns,
    #[error("the header has no column {name:?}; choose one with --key: {columns}")]
    NoKeyColumn { name: String, columns: String },
    /// A row with the key's column, below a row that has as many cells.
    #[error(
        "this row has the column {name:?}, but line {other} could be the header too; remove the \
         lines above this row, or choose a column of line {other} with --key"
    )]
    TwoHeaders { name: String, other: u64 },
    #[error("two columns are named {name:?}")]
    ColumnTwice { name: String },
    #[error("the file has only a key column; add a column for the value")]
    OnlyKeys,
    #[error("column {nth} has a value, but no name in the header")]
    NamelessColumn { nth: usize },
    /// A row that is longer or shorter than the header.
    #[error("wrong number of cells: this row has {cells}, the header has {columns}")]
    Ragged { cells: usize, columns: usize },
    /// Invalid JSON in a JSON column.
    #[error("invalid JSON in the column {column:?}: {fault}")]
    Cell { column: String, fault: JsonFault },
    /// A quote that encloses the rest of the file.
    #[error("a quote in this row is never closed; {NO_QUOTING}")]
    OpenQuote,
    /// `"Live` in one row of TSV, and `Mix 12"` in a later one.
    #[error(
        "quotes join several lines that could each be a row; pass --quoting none to load them as \
         rows, or --quoting csv to load them as one"
    )]
    JoinedRows,
    /// `"5\"",`
    #[error(
        "text after a closing quote; write a quote within a cell twice (\"\"), not with a backslash; \
         {NO_QUOTING}"
    )]
    TextAfterQuote,
    /// `a, "b"`
    #[error("spaces before a quote; a quote must be the first character of its cell; {NO_QUOTING}")]
    SpacesBeforeQuote,
    /// A table that a command has printed for people.
    #[error("cannot load the table output of a command; create the file with `tombolo export`")]
    DisplayTable,
    #[error("{cause}")]
    WholeExport { cause: String },
}

impl FileFault {
    pub(crate) fn typed_value(name: &str, value: &JsonText, store: &'static str) -> Self {
        Self::TypedValue { name: excerpt(name), value: excerpt(value.as_str()), store }
    }

    /// Adds the place.
    pub fn at(self, at: TextPosition) -> LocatedFault {
        LocatedFault { at, fault: self }
    }
}

impl LocatedFault {
    /// Unpacks the fault inside a read error; any other error gets the place `at`.
    pub fn from_io(error: io::Error, at: TextPosition) -> Self {
        let error = match error.downcast::<Self>() {
            Ok(error) => return error,
            Err(error) => error,
        };
        error.downcast::<FileFault>().unwrap_or_else(FileFault::Unreadable).at(at)
    }
}

impl From<LocatedFault> for io::Error {
    fn from(error: LocatedFault) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}
