//! One pass over a file, by the reader that fits its content.

use std::io::{BufReader, Read};

use crate::document::JsonItems;
use crate::fault::LocatedFault;
use crate::item::FileItem;
use crate::layout::FileLayout;
use crate::omissions::Omissions;
use crate::record_items::RecordItems;
use crate::source::ReadOptions;
use crate::table::CsvTable;

#[derive(Debug)]
pub(crate) enum ItemReader<R> {
    Json(Box<JsonItems<R>>),
    Records(Box<RecordItems<R>>),
    Table(Box<CsvTable<R>>),
}

impl<R: Read> ItemReader<R> {
    pub(crate) fn json(
        text: BufReader<R>,
        layout: FileLayout,
        options: &ReadOptions,
    ) -> Result<Self, LocatedFault> {
        Ok(match layout {
            FileLayout::Items => Self::Json(Box::new(JsonItems::new(text))),
            FileLayout::Object => Self::Json(Box::new(JsonItems::of_object(text)?)),
            FileLayout::Records(layout) => {
                Self::Records(Box::new(RecordItems::new(text, layout, options)))
            }
        })
    }

    pub(crate) fn next_item(&mut self) -> Result<Option<FileItem>, LocatedFault> {
        match self {
            Self::Json(document) => document.next_item(),
            Self::Records(records) => records.next_item(),
            Self::Table(table) => table.next_item(),
        }
    }

    pub(crate) fn omissions(&self) -> Omissions {
        match self {
            Self::Records(records) => records.omissions().clone(),
            Self::Json(_) | Self::Table(_) => Omissions::default(),
        }
    }

    pub(crate) fn notes(&self) -> Vec<String> {
        match self {
            Self::Json(document) => document.notes(),
            Self::Records(records) => records.notes(),
            Self::Table(table) => table.notes(),
        }
    }
}

/// Returns all items of a JSON text in memory, and the notes about them. It serves tests and fuzzing.
pub fn read_json(
    text: &[u8],
    options: &ReadOptions,
) -> Result<(Vec<FileItem>, Vec<String>), LocatedFault> {
    let layout = FileLayout::detect(|| Ok(BufReader::new(text)), options)?;
    let mut reader = ItemReader::json(BufReader::new(text), layout, options)?;
    let items = core::iter::from_fn(|| reader.next_item().transpose()).collect::<Result<_, _>>()?;
    let mut notes = reader.notes();
    notes.extend(reader.omissions().notes());
    Ok((items, notes))
}
