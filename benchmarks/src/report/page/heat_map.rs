//! Draws a heat map as an HTML table, so that its figures can be copied.

use std::fmt::{self, Write as _};

use super::Escaped;
use crate::report::chart::{HeatCell, HeatMap};

/// Draws `map` on a fixed scale, so that equal figures have equal colours across maps.
pub(super) fn draw(page: &mut String, map: &HeatMap) -> fmt::Result {
    write!(page, "<table class=\"heat\">\n<tr><th>")?;
    write!(page, "{} ↓ {} →", Escaped(&map.down), Escaped(&map.across))?;
    for column in &map.columns {
        write!(page, "<th>{}", Escaped(column))?;
    }
    for (name, row) in map.rows.iter().zip(&map.cells) {
        write!(page, "\n<tr><th>{}", Escaped(name))?;
        for cell in row {
            let Some(HeatCell { heat, figure, details }) = cell else {
                write!(page, "<td class=\"none\">")?;
                continue;
            };
            let percent = (100.0 * heat / map.hot).clamp(0.0, 100.0);
            write!(page, "<td style=\"--heat:{percent:.0}%\"><b>{}</b>", Escaped(figure))?;
            for detail in details {
                write!(page, "<br>{}", Escaped(detail))?;
            }
        }
    }
    writeln!(page, "\n</table>")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_saturate_above_the_scale() {
        let cell =
            |heat| Some(HeatCell { heat, figure: format!("{heat}"), details: vec!["d".into()] });
        let map = HeatMap {
            down: "from".to_owned(),
            across: "to".to_owned(),
            rows: vec!["a".to_owned()],
            columns: vec!["b".to_owned(), "c".to_owned(), "a".to_owned()],
            hot: 2.0,
            cells: vec![vec![cell(4.0), cell(0.5), None]],
        };
        let mut drawn = String::new();
        draw(&mut drawn, &map).unwrap();
        assert!(drawn.ends_with(
            "<tr><th>a<td style=\"--heat:100%\"><b>4</b><br>d\
             <td style=\"--heat:25%\"><b>0.5</b><br>d<td class=\"none\">\n</table>\n"
        ));
    }
}
