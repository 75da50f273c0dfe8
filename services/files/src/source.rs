//! Opens a file of items and reads it as often as needed.
//!
//! Standard input and pipes can be read only once, so they are copied to a temporary file first; see
//! [`incoming`](crate::incoming) for input that does not end. A file is JSON if its name says so or
//! its text begins like JSON; any other file is a table. Either may be compressed with gzip.

use std::cell::OnceCell;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read, Seek as _};
use std::path::Path;
use std::time::Duration;

use encoding_rs::Encoding;
use indicatif::{ProgressBar, ProgressBarIter};

use crate::fault::{FileFault, LocatedFault, NamedFileError};
use crate::gzip::Decompressed;
use crate::incoming::{Lines, PipedInput};
use crate::item::FileItem;
use crate::item_reader::ItemReader;
use crate::json_reader::RECORD_SEPARATOR;
use crate::layout::FileLayout;
use crate::omissions::Omissions;
use crate::position::TextPosition;
use crate::quoting::Quoting;
use crate::stores::ForeignStore;
use crate::table::{Cells, CsvTable};
use crate::text::{DecodingReader, Detection};
use crate::unsupported::UnsupportedFormat;

/// The size of the read buffer. A table's header must lie in the first buffer.
const BUFFER_BYTES: usize = 64 << 10;
/// Input that pauses this long is treated as a stream.
const PAUSE: Duration = Duration::from_secs(5);
/// Files with these endings are JSON whatever they begin with, so that errors speak of JSON.
const JSON_EXTENSIONS: [&str; 4] = ["json", "geojson", "jsonl", "ndjson"];
/// Files with these endings may begin with a title in brackets.
const TABLE_EXTENSIONS: [&str; 2] = ["csv", "tsv"];
/// The default name of the key column.
const KEY: &str = "key";

/// Options that cannot be detected from the file.
#[derive(Clone, Debug, Default)]
pub struct ReadOptions {
    /// The column, or the names or pointers of the members, that hold the key.
    pub key: Vec<String>,
    /// The format, if the content must not decide.
    pub format: Option<InputFormat>,
    /// True if CouchDB's documents keep their revisions.
    pub keeps_revisions: bool,
    /// The encoding, unless a byte order mark names another.
    pub encoding: Option<&'static Encoding>,
    /// The typing of the cells of a table.
    pub cells: Cells,
    /// The meaning of quotes in a table.
    pub quoting: Quoting,
}

/// An open file of items.
#[derive(Debug)]
pub struct ItemFile {
    name: String,
    file: File,
    options: ReadOptions,
    bar: ProgressBar,
    /// The ending of the name, in lower case.
    extension: String,
    /// The typing of a table, once it has been searched for bare numbers.
    cells: OnceCell<Cells>,
    /// The layout of JSON, once it is detected.
    layout: OnceCell<FileLayout>,
    /// The lines that follow the file if the input is a stream.
    stream: Option<Lines<BufReader<PipedInput>>>,
}

type FileText<'a> = DecodingReader<Decompressed<ProgressBarIter<&'a File>>>;

/// The items of a file, in memory one at a time.
#[derive(Debug)]
pub struct FileItems<'a> {
    file: &'a ItemFile,
    form: ItemReader<FileText<'a>>,
}

impl ItemFile {
    /// Opens `path`, `-` for standard input. `progress` makes the bar for a number of bytes.
    pub fn open(
        path: &Path,
        options: ReadOptions,
        progress: fn(Option<u64>) -> ProgressBar,
    ) -> Result<Self, NamedFileError> {
        // Only lines of items in UTF-8 are taken for a stream.
        let is_plain = options.key.is_empty()
            && matches!(options.format, None | Some(InputFormat::Json))
            && options.encoding.is_none();
        let pause = if is_plain { PAUSE } else { Duration::MAX };
        let (name, opened) = if path == Path::new("-") {
            ("standard input".to_owned(), spool(io::stdin(), pause))
        } else {
            let opened = File::open(path).and_then(|file| {
                if file.metadata()?.is_file() { Ok((file, None)) } else { spool(file, pause) }
            });
            (path.display().to_string(), opened)
        };
        let bytes = opened.and_then(|(file, stream)| Ok((file.metadata()?.len(), file, stream)));
        let (bytes, file, stream) =
            bytes.map_err(|source| NamedFileError::Unopened { name: name.clone(), source })?;
        let lower_case = path.to_string_lossy().to_lowercase();
        let extension =
            Path::new(lower_case.trim_end_matches(".gz")).extension().unwrap_or_default();
        let extension = extension.to_string_lossy().into_owned();
        let bar = progress(Some(bytes));
        let cells = OnceCell::new();
        Ok(Self { name, file, options, bar, extension, cells, layout: OnceCell::new(), stream })
    }

    /// Lets CouchDB's documents keep their revisions.
    pub fn keep_revisions(&mut self) {
        self.options.keeps_revisions = true;
    }

    /// The bar that shows how much is read.
    pub fn bar(&self) -> &ProgressBar {
        &self.bar
    }

    /// Reads the items from the start.
    pub fn items(&self) -> Result<FileItems<'_>, NamedFileError> {
        let form = self.form().map_err(|error| self.read_error(error))?;
        Ok(FileItems { file: self, form })
    }

    /// Reads the text from the start, for a format that has a reader of its own.
    pub fn raw_text(&self) -> Result<impl io::BufRead, NamedFileError> {
        self.text().map_err(|error| self.error(error))
    }

    /// Returns true if more lines may follow the file.
    pub fn is_stream(&self) -> bool {
        self.stream.is_some()
    }

    /// Returns true if the next line of the stream has arrived.
    pub fn has_line(&self) -> bool {
        self.stream.as_ref().is_some_and(Lines::has_line)
    }

    /// Waits for the next line of the stream. Returns `None` at the end.
    pub fn next_of_stream(&mut self) -> Option<Result<FileItem, LocatedFault>> {
        self.stream.as_mut()?.next_item()
    }

    /// Adds the file's name to a fault.
    pub fn error(&self, error: LocatedFault) -> NamedFileError {
        NamedFileError::Invalid { name: self.name.clone(), error }
    }

    /// Works like [`Self::error`] for the fault that ends a pass. It names the file's format if that is the cause.
    fn read_error(&self, error: LocatedFault) -> NamedFileError {
        // A head that cannot be read names no format, so the first fault is reported.
        let head = self.head().unwrap_or_default();
        self.error(match UnsupportedFormat::behind(&error.fault, &head, &self.extension) {
            Some(format) => FileFault::Unsupported(format).at(error.at),
            None => error,
        })
    }

    /// The first bytes, decompressed and not decoded.
    fn head(&self) -> io::Result<Vec<u8>> {
        (&self.file).rewind()?;
        let mut head = Vec::new();
        Decompressed::new(&self.file)?.take(BUFFER_BYTES as u64).read_to_end(&mut head)?;
        Ok(head)
    }

    fn form(&self) -> Result<ItemReader<FileText<'_>>, LocatedFault> {
        let ReadOptions { key, cells, quoting, .. } = &self.options;
        let text = self.text()?;
        if self.is_json(text.buffer()) {
            let layout = match self.layout.get() {
                Some(layout) => layout.clone(),
                None => FileLayout::detect(|| self.text(), &self.options)?,
            };
            self.layout.get_or_init(|| layout.clone());
            return ItemReader::json(self.text()?, layout, &self.options);
        }
        let key = match &key[..] {
            [] => KEY,
            [name] => name,
            _ => return Err(FileFault::SeveralKeyColumns.at(TextPosition::line(1))),
        };
        let table = CsvTable::new(text, key, *cells, *quoting)?;
        let cells = *self.cells.get_or_init(|| table.typing());
        Ok(ItemReader::Table(Box::new(CsvTable::new(self.text()?, key, cells, *quoting)?)))
    }

    /// The text from its start, with the buffer filled.
    fn text(&self) -> Result<BufReader<FileText<'_>>, LocatedFault> {
        let failed = |error| LocatedFault::from_io(error, TextPosition::START);
        self.bar.reset();
        (&self.file).rewind().map_err(failed)?;
        let file = Decompressed::new(self.bar.wrap_read(&self.file)).map_err(failed)?;
        let text = DecodingReader::new(file, self.options.encoding, Detection::MarkOrContent);
        let mut text = BufReader::with_capacity(BUFFER_BYTES, text.map_err(failed)?);
        text.fill_buf().map_err(failed)?;
        Ok(text)
    }

    fn is_json(&self, beginning: &[u8]) -> bool {
        if let Some(format) = self.options.format {
            return format != InputFormat::Table;
        }
        match beginning.trim_ascii_start() {
            [] | [b'{' | RECORD_SEPARATOR, ..] => true,
            [b'[', rest @ ..] => {
                !TABLE_EXTENSIONS.contains(&&*self.extension)
                    || matches!(rest.trim_ascii_start(), [] | [b'{' | b']', ..])
            }
            _ => JSON_EXTENSIONS.contains(&&*self.extension),
        }
    }
}

impl FileItems<'_> {
    /// Returns the next item, or `None` at the end. An error ends the pass.
    pub fn next_item(&mut self) -> Result<Option<FileItem>, NamedFileError> {
        self.form.next_item().map_err(|error| self.file.read_error(error))
    }

    /// Notes for the user about the items read so far.
    pub fn notes(&self) -> Vec<String> {
        self.form.notes()
    }

    /// The data read so far that no item holds.
    pub fn omissions(&self) -> Omissions {
        self.form.omissions()
    }
}

/// Copies `source` to a temporary file that disappears when it is closed.
fn spool(
    source: impl Read + Send + 'static,
    pause: Duration,
) -> io::Result<(File, Option<Lines<BufReader<PipedInput>>>)> {
    let copied = tempfile::tempfile().and_then(|mut file| {
        let stream = PipedInput::new(source).copy(&mut file, pause)?;
        Ok((file, stream))
    });
    copied.map_err(|error| {
        let folder = std::env::temp_dir();
        let reason = format!("cannot buffer the input in {}: {error}", folder.display());
        io::Error::new(error.kind(), reason)
    })
}

/// A way to read a file. A user names one where the content leaves a doubt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InputFormat {
    /// Items, saved answers, rows or an object of keys and values. Nothing is unwrapped.
    Json,
    /// One object of keys and values, whatever its members are named.
    Object,
    /// CSV or TSV.
    Table,
    /// The records of another store.
    Foreign(ForeignStore),
}

impl InputFormat {
    /// All formats, by their names on the command line.
    pub const NAMED: [(&str, Self); 8] = [
        ("json", Self::Json),
        ("object", Self::Object),
        ("csv", Self::Table),
        ("tsv", Self::Table),
        ("mongodb", Self::Foreign(ForeignStore::MongoDb)),
        ("dynamodb", Self::Foreign(ForeignStore::DynamoDb)),
        ("couchdb", Self::Foreign(ForeignStore::CouchDb)),
        ("geojson", Self::Foreign(ForeignStore::GeoJson)),
    ];
}

#[cfg(test)]
mod tests;
