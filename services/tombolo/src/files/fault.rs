//! Faults of a file of items, in plain words.

use std::io;

use tombolo_datatypes::JsonFault;
use tombolo_replication::KeyError;

use super::TextPosition;

/// A fault and its place. The whole file is refused.
#[derive(Debug, thiserror::Error)]
#[error("{at}: {fault}")]
pub(crate) struct FileError {
    pub(crate) at: TextPosition,
    pub(crate) fault: FileFault,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum FileFault {
    #[error("it cannot be read further: {0}")]
    Unreadable(io::Error),

    /// Bytes that are invalid in the file's encoding.
    #[error(
        "the text is not {encoding}; save it as UTF-8, or load it with its --encoding, such as \
         windows-1252"
    )]
    Encoding { encoding: &'static str },
    #[error("the file is UTF-32; save it as UTF-8")]
    Utf32,
    /// An archive or a compressed file.
    #[error("the file is {what}")]
    Packed { what: &'static str },
    #[error("a NUL character: the file is not text, or its encoding is another")]
    Nul,

    /// `[1,]`
    #[error("a comma after the last item")]
    CommaAfterLast,
    /// `[1 2]`
    #[error("a comma or a colon is missing before this")]
    NoComma,
    /// `[1],`
    #[error("a comma between items; remove it, or put the items in [ ]")]
    LooseComma,
    /// `{a:1}`
    #[error("a name needs double quotes")]
    NameWithoutQuotes,
    /// `{"a" 1}`
    #[error("a colon is missing between a name and its value")]
    NoColon,
    /// `'a'`
    #[error("a single quote, where JSON has double quotes")]
    SingleQuote,
    /// `“a”`
    #[error("a typographic quote, where JSON has straight double quotes")]
    TypographicQuote,
    /// `// why`
    #[error("a comment; JSON has no comments")]
    Comment,
    /// `None`, `NaN`
    #[error("{word:?} is not a JSON value; text needs double quotes")]
    BareWord { word: String },
    /// A line break within quotes.
    #[error("the text does not end on its line; close the quote, or write the line break as \\n")]
    OpenText,
    /// Any other unexpected character.
    #[error("the character {character:?} cannot stand here")]
    Character { character: char },
    /// The file ends within a value.
    #[error("this is never closed; a bracket, a brace or a quote is missing")]
    Unclosed,
    /// Another fault of JSON.
    #[error("{0}")]
    Json(JsonFault),
    /// An entry that exceeds every region's size limit.
    #[error("this has more than {bytes_max} bytes; a closing bracket or quote may be missing")]
    TooLong { bytes_max: usize },

    /// A value in place of an item.
    #[error("not an item; an item is {{\"key\":…,\"value\":…}}")]
    NoItem,
    /// An object that is neither an item nor a row.
    #[error(
        "an object without `key`; an item is {{\"key\":…,\"value\":…}}, and --key NAME makes the \
         member of that name the key"
    )]
    NoKey,
    #[error("an item without `value`")]
    NoValue,
    /// An item with an unknown member.
    #[error(
        "an item has no member {name:?}; with --key key, all members but the key are the value"
    )]
    UnknownMember { name: String },
    #[error("the member {name:?}, which --key names, is missing")]
    NoKeyMember { name: String },
    /// `{"id":1,"value":5}` beside `{"id":2,"value":6,"unit":"kg"}`.
    #[error(
        "some rows have only `value` beside the key, others have more; the first would be stored as \
         a value alone, the others as objects"
    )]
    MixedRows,
    #[error("a key must be a text or a number")]
    KeyKind,
    #[error("the key is empty")]
    EmptyKey,
    #[error("{0}")]
    Key(#[from] KeyError),
    #[error("the key {key:?} appears twice, first in line {first}")]
    KeyTwice { key: String, first: u64 },
    /// A malformed list of siblings.
    #[error("`siblings` must be a list of {{\"value\":…}}")]
    Siblings,
    #[error("several values for one item; this table keeps one")]
    UnsupportedSiblings,
    /// An object of keys and values beside something else.
    #[error(
        "several objects without `key`; an item is {{\"key\":…,\"value\":…}}, and --key NAME makes \
         the member of that name the key"
    )]
    SeveralObjects,
    /// A region's response that holds no items.
    #[error("this is {what}, which holds no items")]
    OtherAnswer { what: &'static str },
    #[error(
        "{name:?} next to `items`: this is neither a page of a scan nor an object of keys and values"
    )]
    UnknownPageMember { name: String },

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
    #[error("there is no column beside the key")]
    OnlyKeys,
    #[error("a value in column {nth}, which has no name")]
    NamelessColumn { nth: usize },
    /// A row that is longer or shorter than the header.
    #[error("cells in this row: {cells}; in the header: {columns}")]
    Ragged { cells: usize, columns: usize },
    /// Invalid JSON in a JSON column.
    #[error("the column {column:?} holds JSON, and this is not JSON: {fault}")]
    Cell { column: String, fault: JsonFault },
    /// A quote that encloses the rest of the file.
    #[error("a quote in this row is never closed")]
    OpenQuote,
    /// `"5\"",`
    #[error(
        "text after a closing quote; write a quote within a cell twice (\"\"), not with a backslash"
    )]
    TextAfterQuote,
    /// `a, "b"`
    #[error("spaces before a quote; a quote must be the first character of its cell")]
    SpacesBeforeQuote,
    /// A table that a command has printed for people.
    #[error("this is a table for people; `tombolo export` writes what can be loaded")]
    DisplayTable,
}

impl FileFault {
    pub(crate) fn at(self, at: TextPosition) -> FileError {
        FileError { at, fault: self }
    }
}

impl FileError {
    /// Unpacks the fault inside a read error; any other error gets the place `at`.
    pub(super) fn from_io(error: io::Error, at: TextPosition) -> Self {
        let error = match error.downcast::<Self>() {
            Ok(error) => return error,
            Err(error) => error,
        };
        error.downcast::<FileFault>().unwrap_or_else(FileFault::Unreadable).at(at)
    }
}

impl From<FileError> for io::Error {
    fn from(error: FileError) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}
