//! A user who loads the output of `mongodump` learns nothing from "unexpected NUL character".
//!
//! So the fault of a file that looks like BSON, Ion or the output of MongoDB's shell is replaced by the format's
//! name. Only a fault is replaced, so a wrong guess never refuses a file that could be loaded.

use crate::fault::FileFault;

/// The first bytes of `mongodump --archive`.
const ARCHIVE_MAGIC: [u8; 4] = [0x6D, 0xE2, 0x99, 0x81];
/// The version markers of Ion.
const ION_BINARY_MAGIC: [u8; 4] = [0xE0, 0x01, 0x00, 0xEA];
const ION_TEXT_MARKER: &str = "$ion_";

/// The constructors with which MongoDB's shells print typed values, such as `ObjectId(…)`.
const SHELL_CONSTRUCTORS: &str = "ObjectId ISODate Date NumberLong NumberInt NumberDecimal Long Int32 Double \
    Decimal128 BinData Binary Binary.createFromBase64 HexData UUID Timestamp DBRef Code MinKey MaxKey";
/// The first words of a shell that is not told to be quiet.
const SHELL_GREETINGS: [&str; 2] = ["MongoDB shell version", "Current Mongosh Log ID"];

/// A format of another store that a load recognizes and cannot read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum UnsupportedFormat {
    #[error(
        "the file is BSON, as mongodump writes it; convert it with bsondump, or export the collection with mongoexport"
    )]
    Bson,
    #[error(
        "the file is a mongodump archive of BSON; restore it with mongorestore, and export each collection with mongoexport"
    )]
    MongoArchive,
    #[error(
        "the file is the output of the mongo shell (mongosh), which is not JSON; export the collection with mongoexport"
    )]
    MongoShell,
    #[error("the file is Amazon Ion; export the table again with --export-format DYNAMODB_JSON")]
    Ion,
}

impl UnsupportedFormat {
    /// Returns the format that explains `fault`, in a file with these first bytes and this ending of its name.
    pub(crate) fn behind(fault: &FileFault, head: &[u8], extension: &str) -> Option<Self> {
        // UTF-16 without its zeros and its mark is ASCII.
        let ascii = head.iter().filter(|byte| matches!(byte, 1..0x80));
        let text: String = ascii.map(|byte| char::from(*byte)).collect();
        let text = text.trim_start();
        if head.starts_with(&ARCHIVE_MAGIC) {
            Some(Self::MongoArchive)
        } else if head.starts_with(&ION_BINARY_MAGIC) || text.starts_with(ION_TEXT_MARKER) {
            Some(Self::Ion)
        } else if is_bson(head) {
            Some(Self::Bson)
        } else if !is_of_syntax(fault) {
            None
        } else if extension == "ion" || is_ion_text(text) {
            Some(Self::Ion)
        } else {
            // The first type may lie beyond the head.
            let is_at_call = matches!(fault, FileFault::BareWord { word } if is_shell_call(word));
            (is_at_call || is_shell_output(text)).then_some(Self::MongoShell)
        }
    }
}

/// Returns true if the text is no JSON, or has no header of a table.
fn is_of_syntax(fault: &FileFault) -> bool {
    matches!(
        fault,
        FileFault::NameWithoutQuotes
            | FileFault::SingleQuote
            | FileFault::BareWord { .. }
            | FileFault::Comment
            | FileFault::NoKeyColumn { .. }
            | FileFault::SeveralKeyColumns
            | FileFault::SpacesBeforeQuote
            | FileFault::TextAfterQuote
    )
}

/// A document of BSON begins with its length, and the type and the name of a field. It ends with NUL.
fn is_bson(head: &[u8]) -> bool {
    let Some((length @ [.., 0 | 1], [1..=0x13 | 0x7F | 0xFF, rest @ ..])) =
        head.split_first_chunk::<4>()
    else {
        return false;
    };
    let document = head.get(..u32::from_le_bytes(*length) as usize);
    // UTF-16 has a NUL after each letter, and so would have an empty name.
    let has_name = rest.first().is_some_and(u8::is_ascii_graphic);
    rest.starts_with(b"_id\0") || has_name && document.is_some_and(|bytes| bytes.ends_with(&[0]))
}

/// DynamoDB's lines of Ion begin with `{Item:`, or with `{Record:` in an incremental export.
fn is_ion_text(text: &str) -> bool {
    matches!(first_bare_name(text), Some("Item" | "Record")) || text.contains("$dynamodb_")
}

fn is_shell_output(text: &str) -> bool {
    let outside_quotes = text.lines().flat_map(|line| line.split('"').step_by(2));
    let mut values = outside_quotes.flat_map(|part| part.split(':').skip(1));
    first_bare_name(text) == Some("_id")
        || SHELL_GREETINGS.iter().any(|greeting| text.starts_with(greeting))
        || values.any(is_shell_call)
}

/// Returns the text between the first brace and the first colon.
fn first_bare_name(text: &str) -> Option<&str> {
    let members = text.trim_start_matches('[').trim_start().strip_prefix('{')?;
    Some(members.split_once(':')?.0.trim())
}

/// Returns true if `text` begins like `ObjectId(` or `new Date(`.
fn is_shell_call(text: &str) -> bool {
    let call = text.trim_start().trim_start_matches("new ");
    call.split_once('(')
        .is_some_and(|(name, _)| SHELL_CONSTRUCTORS.split(' ').any(|known| known == name))
}
