//! A scan lists the keys of one database, a page at a time.

use tombolo_resp::{Bytes, Parser, Reply};

use super::connection::{RespConnection, reason, strings};
use super::key::BATCH_BYTES;
use crate::failure::CliError;

/// The number of keys in one pipeline.
pub(super) const PAGE_KEYS: usize = 500;
/// The first page is small, because names can be long.
const FIRST_PAGE_KEYS: usize = 16;

pub(super) struct KeyScan {
    database: u32,
    /// It is `None` after the last page.
    cursor: Option<Bytes>,
    /// The number of keys that the next page asks for.
    count: usize,
}

impl KeyScan {
    pub(super) fn new(database: u32) -> Self {
        Self { database, cursor: Some(Bytes::from(*b"0")), count: FIRST_PAGE_KEYS }
    }

    /// Selects the database and returns its next page, which may be empty.
    pub(super) fn next_page(
        &mut self,
        server: &mut RespConnection,
    ) -> Result<Option<Vec<Bytes>>, CliError> {
        let Some(cursor) = self.cursor.take() else { return Ok(None) };
        server.enter(self.database)?;
        let count = self.count.to_string();
        let page = strings(server.call(&[b"SCAN", &cursor, b"COUNT", count.as_bytes()])?);
        let mut page = page.map_err(|error| server.refused("SCAN", &error))?;
        if page.is_empty() {
            return Err(server.refused("SCAN", "no cursor"));
        }
        self.cursor = Some(page.remove(0)).filter(|next| **next != *b"0");
        let fitting = (BATCH_BYTES * page.len()).checked_div(Parser::bytes_of(&page));
        self.count = fitting.unwrap_or(PAGE_KEYS).clamp(1, PAGE_KEYS);
        Ok(Some(page))
    }
}

/// Returns those of `names` that the server's database lacks. An error never counts as a missing key.
pub(super) fn missing_from(
    server: &mut RespConnection,
    database: u32,
    names: Vec<Bytes>,
) -> Result<Vec<Bytes>, CliError> {
    server.enter(database)?;
    for name in &names {
        server.queue(&[b"EXISTS", name]);
    }
    let mut missing = Vec::new();
    for name in names {
        match server.reply()? {
            Reply::Integer(0) => missing.push(name),
            Reply::Integer(_) => {}
            other => return Err(server.refused("EXISTS", &reason(&other))),
        }
    }
    Ok(missing)
}
