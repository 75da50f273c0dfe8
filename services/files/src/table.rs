//! Reads the items of a table (CSV), one from each row.
//!
//! The [header](crate::header) names the columns. Those beside the key are the members of the value; a
//! single one named `value` is the value itself. Empty rows and empty columns without a name are skipped.

use std::io::{BufRead as _, BufReader, Read};

use tombolo_datatypes::JsonText;

use crate::cell::{self, JSON_SUFFIX};
use crate::expiry::{EXPIRY_COLUMN, ItemExpiry};
use crate::fault::{FileFault, LocatedFault};
use crate::formula::unescaped;
use crate::header::{HeaderPosition, key_index};
use crate::item::{FileItem, ItemContent, RowForm, key_text};
use crate::members::{JsonMembers, quoted};
use crate::position::TextPosition;
use crate::quoting::{NO_QUOTING, Quoting, QuotingCheck};
use crate::rows::CsvRows;
use crate::seen_keys::SeenKeys;

/// The most columns that an error or a note names.
pub(crate) const COLUMNS_REPORTED_MAX: usize = 20;

#[derive(Debug)]
pub(crate) struct CsvTable<R> {
    header: HeaderPosition,
    rows: CsvRows<R>,
    columns: Vec<InputColumn>,
    keys: SeenKeys,
    form: RowForm,
    cells: Cells,
    /// `None` if the user has named the quoting.
    check: Option<QuotingCheck>,
}

/// The typing of plain cells.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Cells {
    /// Cells that spell numbers or booleans get those types, and all others are text.
    #[default]
    Inferred,
    /// Quoted cells as text, the others inferred.
    QuotedTexts,
    /// All cells are text.
    Texts,
}

#[derive(Debug)]
struct InputColumn {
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
    quoted_numbers: bool,
}

impl<R: Read> CsvTable<R> {
    /// The table in `text`, whose header is in the buffer. `key` names the column of keys.
    pub(crate) fn new(
        mut text: BufReader<R>,
        key: &str,
        cells: Cells,
        quoting: Quoting,
    ) -> Result<Self, LocatedFault> {
        let header = HeaderPosition::find(text.buffer(), key, quoting)?;
        text.consume(header.offset);
        let mut rows = CsvRows::new(text, header.separator, quoting, header.line);
        let at = rows.advance()?.unwrap_or(TextPosition::START);
        let names: Vec<_> = rows.cells().iter().map(|name| name.trim().to_owned()).collect();
        let columns = columns(&names, key, cells).map_err(|fault| fault.at(at))?;
        let keys = SeenKeys::default();
        let form = RowForm::default();
        let check = (quoting == Quoting::Assumed).then(|| {
            let mut check = QuotingCheck::new(header.separator, &names);
            check.observe_header(&rows.marked_cells(), at);
            check
        });
        Ok(Self { header, rows, columns, keys, form, cells, check })
    }

    /// The typing that the whole table calls for. If it leaves any number bare, its quotes mark texts.
    pub(crate) fn typing(mut self) -> Cells {
        // A fault ends the search. Reading the items reports it.
        while self.cells == Cells::Inferred && matches!(self.rows.advance(), Ok(Some(_))) {
            let mut cells = self.rows.cells().iter().enumerate();
            if cells.any(|(index, cell)| !self.rows.is_quoted(index) && cell::is_typed(cell)) {
                return Cells::QuotedTexts;
            }
        }
        self.cells
    }

    pub(crate) fn next_item(&mut self) -> Result<Option<FileItem>, LocatedFault> {
        while let Some(at) = self.rows.advance()? {
            if let Some(check) = self.check.as_mut().filter(|_| self.rows.has_quotes()) {
                check.observe(&self.rows.marked_cells(), at);
            }
            if self.rows.cells().iter().any(|cell| !cell.trim().is_empty()) {
                let (key, members, expiry) = self.members().map_err(|fault| fault.at(at))?;
                self.keys.insert(&key, at)?;
                self.form.check(&members).map_err(|fault| fault.at(at))?;
                let item = FileItem::new(at, key, ItemContent::from_members(members, at)?)?;
                return Ok(Some(FileItem { expiry, ..item }));
            }
        }
        self.check.as_ref().map_or(Ok(()), QuotingCheck::finish)?;
        Ok(None)
    }

    /// Notes for the user about the rows read so far.
    pub(crate) fn notes(&self) -> Vec<String> {
        let typed = |what: &str, is_meant: fn(&Seen) -> bool| {
            let meant = self.columns.iter().filter(|column| is_meant(&column.seen));
            let names: Vec<_> =
                meant.take(COLUMNS_REPORTED_MAX).map(|column| column.name.as_str()).collect();
            let names = (!names.is_empty()).then(|| names.join(", "))?;
            Some(format!(
                "{what} in these columns: {names}; pass --all-strings to load every cell as a string"
            ))
        };
        let HeaderPosition { line, has_title, .. } = self.header;
        let notes = [
            has_title.then(|| format!("the header is on line {line}; the rows above are skipped")),
            typed("numbers and strings are mixed", |seen| seen.numbers && seen.texts),
            typed("quoted cells were read as numbers", |seen| seen.quoted_numbers),
            self.check.as_ref().and_then(QuotingCheck::note),
            self.keys.note(),
        ];
        notes.into_iter().flatten().collect()
    }

    /// The content of the row: its key, the other cells by the names of their columns, and its deadline.
    fn members(&mut self) -> Result<(String, JsonMembers, ItemExpiry), FileFault> {
        let cells = self.rows.cells();
        if cells.len() != self.columns.len() {
            let fault = FileFault::Ragged { cells: cells.len(), columns: self.columns.len() };
            let separator = char::from(self.header.separator);
            if self.check.is_some() && cells.as_slice().contains([separator, '\r', '\n']) {
                return Err(FileFault::Advised { fault: Box::new(fault), advice: NO_QUOTING });
            }
            return Err(fault);
        }
        let mut key = String::new();
        let mut expiry = ItemExpiry::Unnamed;
        let mut members = Vec::with_capacity(cells.len());
        for ((nth, column), cell) in (1..).zip(&mut self.columns).zip(cells) {
            let is_empty = cell.trim().is_empty();
            if column.name.is_empty() {
                if !is_empty {
                    return Err(FileFault::NamelessColumn { nth });
                }
            } else if column.is_key {
                key = if column.is_json { key_text(&column.json(cell)?)? } else { cell.to_owned() };
            } else if column.name == EXPIRY_COLUMN {
                expiry = ItemExpiry::from_cell(cell)?;
            } else if column.is_json {
                // An empty cell is a member that the item does not have.
                if !is_empty {
                    members.push((column.name.clone(), column.json(cell)?));
                }
            } else {
                let is_quoted = self.rows.is_quoted(nth - 1);
                let value = match (self.cells, is_quoted) {
                    (Cells::Texts, _) | (Cells::QuotedTexts, true) => quoted(cell),
                    (Cells::Inferred, _) | (Cells::QuotedTexts, false) => cell::read(cell),
                };
                column.seen.quoted_numbers |= is_quoted && value.is_number();
                column.seen.numbers |= value.is_number();
                column.seen.texts |= !is_empty && value.as_str().starts_with('"');
                members.push((column.name.clone(), value));
            }
        }
        Ok((key, members, expiry))
    }
}

impl InputColumn {
    fn json(&self, cell: &str) -> Result<JsonText, FileFault> {
        let column = || self.name.clone();
        JsonText::parse(cell.as_bytes())
            .map(unescaped)
            .map_err(|error| FileFault::Cell { column: column(), fault: error.fault })
    }
}

fn columns(names: &[String], key: &str, cells: Cells) -> Result<Vec<InputColumn>, FileFault> {
    let key_place = key_index(names, key);
    let mut columns: Vec<InputColumn> = Vec::new();
    for (nth, name) in names.iter().enumerate() {
        // Keys are texts either way, so an exported table keeps them under `--all-strings` too.
        let may_be_json = cells != Cells::Texts || Some(nth) == key_place;
        let json = name.strip_suffix(JSON_SUFFIX).filter(|_| may_be_json);
        let name = json.unwrap_or(name).to_owned();
        let is_json = json.is_some();
        if !name.is_empty() && columns.iter().any(|column| column.name == name) {
            return Err(FileFault::ColumnTwice { name });
        }
        let is_key = Some(nth) == key_place;
        columns.push(InputColumn { name, is_key, is_json, seen: Seen::default() });
    }
    if key_place.is_none() {
        let declared = names.iter().filter(|name| !name.is_empty()).take(COLUMNS_REPORTED_MAX);
        let declared = declared.cloned().collect::<Vec<_>>().join(", ");
        return Err(FileFault::NoKeyColumn { name: key.to_owned(), columns: declared });
    }
    let is_of_value =
        |column: &InputColumn| !column.is_key && !["", EXPIRY_COLUMN].contains(&&*column.name);
    let mut others = columns.iter_mut().filter(|column| is_of_value(column));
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
