//! Writes a table with aligned columns, at once or page by page.

use std::io::{self, Write};

/// A text table. Each column is as wide as its widest cell so far, including the header.
#[derive(Debug)]
pub(crate) struct Grid<const N: usize> {
    names: [&'static str; N],
    widths: [usize; N],
    rows: Vec<[String; N]>,
    is_header_written: bool,
    /// The columns that are left out until they have a cell.
    hidden: [bool; N],
}

impl<const N: usize> Grid<N> {
    pub(crate) fn new(names: [&'static str; N]) -> Self {
        Self {
            names,
            widths: names.map(width),
            rows: Vec::new(),
            is_header_written: false,
            hidden: [false; N],
        }
    }

    /// Leaves out the column `name` while all its cells are empty. Its first cell brings a new header.
    #[must_use]
    pub(crate) fn optional(mut self, name: &str) -> Self {
        for (is_hidden, other) in self.hidden.iter_mut().zip(self.names) {
            *is_hidden |= other == name;
        }
        self
    }

    /// Adds a row. The cells must already be escaped.
    pub(crate) fn row(&mut self, cells: [String; N]) {
        for (known, cell) in self.widths.iter_mut().zip(&cells) {
            *known = width(cell).max(*known);
        }
        for (is_hidden, cell) in self.hidden.iter_mut().zip(&cells) {
            if *is_hidden && !cell.is_empty() {
                (*is_hidden, self.is_header_written) = (false, false);
            }
        }
        self.rows.push(cells);
    }

    /// Writes the rows added since the last call. The first call also writes the header.
    pub(crate) fn write(&mut self, out: &mut impl Write) -> io::Result<()> {
        if !core::mem::replace(&mut self.is_header_written, true) {
            self.write_row(out, &self.names)?;
        }
        for row in core::mem::take(&mut self.rows) {
            self.write_row(out, &row)?;
        }
        Ok(())
    }

    fn write_row(&self, out: &mut impl Write, cells: &[impl AsRef<str>; N]) -> io::Result<()> {
        let mut line = String::new();
        let columns = cells.iter().zip(self.widths).enumerate();
        for (_, (cell, known)) in columns.filter(|(column, _)| !self.hidden[*column]) {
            let cell = cell.as_ref();
            line.push_str(cell);
            line.extend(core::iter::repeat_n(' ', known - width(cell) + 2));
        }
        writeln!(out, "{}", line.trim_end())
    }
}

fn width(text: &str) -> usize {
    text.chars().count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written<const N: usize>(grid: &mut Grid<N>) -> String {
        let mut out = Vec::new();
        grid.write(&mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn columns_line_up_under_their_names() {
        let mut grid = Grid::new(["KEY", "VALUE"]);
        grid.row(["alice".to_owned(), "1".to_owned()]);
        grid.row(["é".to_owned(), String::new()]);
        assert_eq!(written(&mut grid), "KEY    VALUE\nalice  1\né\n");
        grid.row(["b".to_owned(), "2".to_owned()]);
        assert_eq!(written(&mut grid), "b      2\n");
    }

    #[test]
    fn an_empty_table_has_its_head() {
        assert_eq!(written(&mut Grid::new(["KEY"])), "KEY\n");
    }

    #[test]
    fn an_optional_column_appears_with_its_first_cell() {
        let mut grid = Grid::new(["A", "B", "C"]).optional("B");
        let mut out = Vec::new();
        for cells in [["1", "", "3"], ["4", "5", "6"], ["7", "", "9"]] {
            grid.row(cells.map(str::to_owned));
            grid.write(&mut out).unwrap();
        }
        assert_eq!(String::from_utf8(out).unwrap(), "A  C\n1  3\nA  B  C\n4  5  6\n7     9\n");
    }
}
