//! An uncontested document hides no write, and the writes of each cell agree. So every cell that is not removed is
//! visible, and the row lists them in the order of the JSON text: `[]`, `["a"]`, `["a","b"]`, `["c"]`.

use core::cmp::Ordering;
use std::io::Write as _;

use tombolo_datatypes::{CounterState, JsonText};

use super::Skimmed;
use super::reader::RowReader;

/// The variants of a document's write.
const REMOVAL: u8 = 0;
const VALUE: u8 = 1;
const LARGEST: u8 = 2;
const SMALLEST: u8 = 3;
const OBJECT: u8 = 4;
const COUNTER: u8 = 5;
const SET: u8 = 6;
const SHARE: u8 = 7;
const ELEMENT: u8 = 8;
const EXPIRY: u8 = 9;

/// A cursor over the cells that are not removed.
struct VisibleCells<'a> {
    row: RowReader<'a>,
    unread: usize,
    /// The current cell's path without its closing bracket. It is empty after the last cell.
    path: &'a [u8],
    kind: u8,
    value: &'a [u8],
    /// The sum of its shares.
    total: i64,
}

pub(super) fn skim<'a>(
    mut row: RowReader<'_>,
    members: Option<&[String]>,
    out: &'a mut Vec<u8>,
) -> Option<Skimmed<'a>> {
    let unread = row.length()?;
    let mut cells = VisibleCells { row, unread, path: &[], kind: REMOVAL, value: &[], total: 0 };
    cells.advance()?;
    if cells.path.is_empty() {
        return Some(Skimmed::Absent);
    }
    out.clear();
    match members {
        Some(names) => cells.render_members(names, out)?,
        None => cells.render(0, out)?,
    }
    str::from_utf8(out).ok().map(Skimmed::Value)
}

impl<'a> VisibleCells<'a> {
    fn advance(&mut self) -> Option<()> {
        while self.unread > 0 {
            self.unread -= 1;
            (_, self.path) = self.row.text()?.split_last()?;
            self.total = 0;
            for nth in 0..self.row.length()? {
                self.read_write(nth)?;
            }
            if self.kind != REMOVAL && self.kind != EXPIRY {
                return Some(());
            }
        }
        self.path = &[];
        Some(())
    }

    fn read_write(&mut self, nth: usize) -> Option<()> {
        self.row.skip_write_id()?;
        self.kind = self.row.byte()?;
        match self.kind {
            VALUE => self.value = self.row.text()?,
            // Several of these agree even if they spell a number differently.
            LARGEST | SMALLEST if nth == 0 => self.value = self.row.text()?,
            SHARE => {
                self.total = self.total.checked_add(self.row.signed()?)?;
                self.row.skip_numbers(1)?;
            }
            REMOVAL | OBJECT | COUNTER | SET | ELEMENT | EXPIRY => {}
            _ => return None,
        }
        self.row.skip_dots()
    }

    /// Renders the document with only the members of these names.
    fn render_members(&mut self, names: &[String], out: &mut Vec<u8>) -> Option<()> {
        out.push(b'{');
        for name in names {
            while let [_, steps @ ..] = self.path {
                // Most names differ early, where a loop is faster than a call of `memcmp`.
                match steps.iter().cmp(name.as_bytes()) {
                    Ordering::Less => self.advance()?,
                    Ordering::Equal => self.render_member(steps, 0, out)?,
                    Ordering::Greater => break,
                }
            }
        }
        close(out, b'}');
        Some(())
    }

    fn render_member(&mut self, name: &[u8], depth: usize, out: &mut Vec<u8>) -> Option<()> {
        out.extend_from_slice(name);
        out.push(b':');
        self.render(depth + 1, out)?;
        out.push(b',');
        Some(())
    }

    /// Renders the current cell, and moves beyond all cells beneath it.
    fn render(&mut self, depth: usize, out: &mut Vec<u8>) -> Option<()> {
        let Self { path, kind, value, .. } = *self;
        self.advance()?;
        match kind {
            VALUE | LARGEST | SMALLEST => out.extend_from_slice(value),
            OBJECT if depth < JsonText::DEPTH_MAX => {
                out.push(b'{');
                while let Some(name) = self.step_from(path) {
                    self.render_member(name, depth, out)?;
                }
                close(out, b'}');
            }
            COUNTER => {
                let mut sum = 0_i64;
                while self.step_from(path).is_some() {
                    sum = sum.checked_add(self.total)?;
                    self.advance()?;
                }
                write!(out, "{}", sum.clamp(-CounterState::VALUE_MAX, CounterState::VALUE_MAX))
                    .ok()?;
            }
            SET => {
                out.push(b'[');
                while let Some(step) = self.step_from(path) {
                    let [b'[', element @ .., b']'] = step else { return None };
                    if may_repeat_a_number(element) {
                        return None;
                    }
                    out.extend_from_slice(element);
                    out.push(b',');
                    self.advance()?;
                }
                close(out, b']');
            }
            _ => return None,
        }
        Some(())
    }

    /// Returns the rest of the current path, if it lies beneath `parent`.
    fn step_from(&self, parent: &[u8]) -> Option<&'a [u8]> {
        let rest = self.path.strip_prefix(parent)?;
        Some(rest.strip_prefix(b",").unwrap_or(rest))
    }
}

/// True for a number with more than digits. A set shows only one of `1` and `1.0`.
fn may_repeat_a_number(element: &[u8]) -> bool {
    matches!(element, [b'-' | b'0'..=b'9', ..]) && !element.iter().all(u8::is_ascii_digit)
}

fn close(out: &mut Vec<u8>, bracket: u8) {
    out.pop_if(|last| *last == b',');
    out.push(bracket);
}
