//! Reads the items of a table (CSV), one from each row.
//!
//! The first row names the columns. The separator is the comma, semicolon, tab or bar that sets off
//! the column of the key, or the one that a line `sep=;` names. The other columns are the members of
//! the value; a single one named `value` is the value itself. Empty rows and empty columns without a
//! name are skipped.

use std::io::{BufRead as _, BufReader, Read};

use tombolo_datatypes::JsonText;

use super::cell::{self, JSON_SUFFIX};
use super::fault::{FileError, FileFault};
use super::item::{FileItem, ItemContent, RowForm, key_text};
use super::members::{JsonMembers, quoted};
use super::position::TextPosition;
use super::rows::{self, CsvRows};
use super::seen_keys::SeenKeys;

const SEPARATORS: [u8; 4] = *b",;\t|";
/// The most columns that an error or a note names.
const COLUMNS_REPORTED_MAX: usize = 20;

#[derive(Debug)]
pub(super) struct CsvTable<R> {
    rows: CsvRows<R>,
    columns: Vec<Column>,
    keys: SeenKeys,
    form: RowForm,
    cells: Cells,
}

/// The typing of plain cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cells {
    /// Numbers and booleans as such, the rest as text; see [`cell`].
    Inferred,
    /// All as text.
    Texts,
}

#[derive(Debug)]
struct Column {
    name: String,
    is_key: bool,
    is_json: bool,
    seen: Seen,
}

/// The types found in a column's plain cells. Empty cells do not count.
#[derive(Debug, Default)]
struct Seen {
    numbers: bool,
    texts: bool,
}

impl<R: Read> CsvTable<R> {
    /// The table in `text`, whose first row is in the buffer. `key` names the column of keys.
    pub(super) fn new(mut text: BufReader<R>, key: &str, cells: Cells) -> Result<Self, FileError> {
        let declared = declared_separator(text.buffer());
        if declared.is_some() {
            let skipped = text.skip_until(b'\n');
            skipped.map_err(|error| FileError::from_io(error, TextPosition::START))?;
        }
        let separator = declared.unwrap_or_else(|| separator(text.buffer(), key));
        let mut rows = CsvRows::new(text, separator, if declared.is_some() { 2 } else { 1 });
        let at = rows.advance()?.unwrap_or(TextPosition::START);
        let names: Vec<_> = rows.cells().iter().map(|name| name.trim().to_owned()).collect();
        let columns = columns(&names, key, cells).map_err(|fault| fault.at(at))?;
        Ok(Self { rows, columns, keys: SeenKeys::default(), form: RowForm::default(), cells })
    }

    pub(super) fn next_item(&mut self) -> Result<Option<FileItem>, FileError> {
        while let Some(at) = self.rows.advance()? {
            if self.rows.cells().iter().any(|cell| !cell.trim().is_empty()) {
                let (key, members) = self.members().map_err(|fault| fault.at(at))?;
                self.keys.insert(&key, at)?;
                self.form.check(&members).map_err(|fault| fault.at(at))?;
                return FileItem::new(at, key, ItemContent::from_members(members, at)?).map(Some);
            }
        }
        Ok(None)
    }

    /// Notes for the user about the rows read so far.
    pub(super) fn notes(&self) -> Vec<String> {
        let mixed = self.columns.iter().filter(|column| column.seen.numbers && column.seen.texts);
        let names: Vec<_> =
            mixed.take(COLUMNS_REPORTED_MAX).map(|column| column.name.as_str()).collect();
        let note = format!(
            "columns that hold numbers and texts: {}; --all-strings makes all cells text",
            names.join(", ")
        );
        (!names.is_empty()).then_some(note).into_iter().chain(self.keys.note()).collect()
    }

    /// The content of the row: its key, and the other cells by the names of their columns.
    fn members(&mut self) -> Result<(String, JsonMembers), FileFault> {
        let cells = self.rows.cells();
        if cells.len() != self.columns.len() {
            return Err(FileFault::Ragged { cells: cells.len(), columns: self.columns.len() });
        }
        let mut key = String::new();
        let mut members = Vec::new();
        for ((nth, column), cell) in (1..).zip(&mut self.columns).zip(cells) {
            let is_empty = cell.trim().is_empty();
            if column.name.is_empty() {
                if !is_empty {
                    return Err(FileFault::NamelessColumn { nth });
                }
            } else if column.is_key {
                key = if column.is_json { key_text(&column.json(cell)?)? } else { cell.to_owned() };
            } else if column.is_json {
                // An empty cell is a member that the item does not have.
                if !is_empty {
                    members.push((column.name.clone(), column.json(cell)?));
                }
            } else {
                let value = match self.cells {
                    Cells::Inferred => cell::read(cell),
                    Cells::Texts => quoted(cell),
                };
                column.seen.numbers |= value.is_number();
                column.seen.texts |= !is_empty && value.as_str().starts_with('"');
                members.push((column.name.clone(), value));
            }
        }
        Ok((key, members))
    }
}

impl Column {
    fn json(&self, cell: &str) -> Result<JsonText, FileFault> {
        let column = || self.name.clone();
        JsonText::parse(cell.as_bytes())
            .map_err(|error| FileFault::Cell { column: column(), fault: error.fault })
    }
}

/// The separator in a first line such as `sep=;`, which some programs write for spreadsheets.
fn declared_separator(text: &[u8]) -> Option<u8> {
    match text.strip_prefix(b"sep=")? {
        [separator, b'\n', ..] | [separator, b'\r', b'\n', ..] => Some(*separator),
        _ => None,
    }
}

/// The separator that shows the column of the key in the first row of `text`.
fn separator(text: &[u8], key: &str) -> u8 {
    let all = SEPARATORS.map(|separator| (separator, rows::first(text, separator)));
    let with_key = all.iter().find(|(_, names)| key_index(names, key).is_some());
    // Without the key, the separator with the most columns makes the clearest error.
    let longest = all.iter().rev().max_by_key(|(_, names)| names.len());
    with_key.or(longest).map_or(SEPARATORS[0], |(separator, _)| *separator)
}

/// The column named `key`, or else the only one of that name in another case.
fn key_index(names: &[String], key: &str) -> Option<usize> {
    let name = |name: &String| name.strip_suffix(JSON_SUFFIX).unwrap_or(name).to_owned();
    let same = names.iter().position(|column| name(column) == key);
    let mut like = (0..names.len()).filter(|nth| name(&names[*nth]).eq_ignore_ascii_case(key));
    same.or_else(|| like.next().filter(|_| like.next().is_none()))
}

fn columns(names: &[String], key: &str, cells: Cells) -> Result<Vec<Column>, FileFault> {
    if let [name] = names
        && name.starts_with("KEY ")
        && name.contains("  VALUE")
    {
        return Err(FileFault::DisplayTable);
    }
    let key_place = key_index(names, key);
    let mut columns: Vec<Column> = Vec::new();
    for (nth, name) in names.iter().enumerate() {
        // Keys are texts either way, so an exported table keeps them under `--all-strings` too.
        let may_be_json = cells == Cells::Inferred || Some(nth) == key_place;
        let json = name.strip_suffix(JSON_SUFFIX).filter(|_| may_be_json);
        let (name, is_json) = (json.unwrap_or(name).to_owned(), json.is_some());
        if !name.is_empty() && columns.iter().any(|column| column.name == name) {
            return Err(FileFault::ColumnTwice { name });
        }
        let is_key = Some(nth) == key_place;
        columns.push(Column { name, is_key, is_json, seen: Seen::default() });
    }
    if key_place.is_none() {
        let declared = names.iter().filter(|name| !name.is_empty()).take(COLUMNS_REPORTED_MAX);
        let declared = declared.cloned().collect::<Vec<_>>().join(", ");
        return Err(FileFault::NoKeyColumn { name: key.to_owned(), columns: declared });
    }
    let mut others = columns.iter_mut().filter(|column| !column.is_key && !column.name.is_empty());
    match (others.next(), others.next()) {
        (None, _) => return Err(FileFault::OnlyKeys),
        (Some(only), None) if only.name.eq_ignore_ascii_case("value") => {
            "value".clone_into(&mut only.name);
        }
        _ => {}
    }
    Ok(columns)
}

#[cfg(test)]
mod tests;
