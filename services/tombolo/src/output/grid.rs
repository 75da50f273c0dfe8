//! Writes a table with aligned columns, at once or page by page.

use std::io::{self, Write};

/// A text table. Each column is as wide as its widest cell so far, including the header.
#[derive(Debug)]
pub(crate) struct Grid<const N: usize> {
    names: [&'static str; N],
    widths: [usize; N],
    rows: Vec<[String; N]>,
    is_header_written: bool,
}

impl<const N: usize> Grid<N> {
    pub(crate) fn new(names: [&'static str; N]) -> Self {
        Self { names, widths: names.map(width), rows: Vec::new(), is_header_written: false }
    }

    /// Adds a row. The cells must already be escaped.
    pub(crate) fn row(&mut self, cells: [String; N]) {
        for (known, cell) in self.widths.iter_mut().zip(&cells) {
            *known = width(cell).max(*known);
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
        for (cell, known) in cells.iter().zip(self.widths) {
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
}
