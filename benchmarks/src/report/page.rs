//! Renders a report as one HTML file with SVG charts and no scripts. It follows the reader's colour scheme.

mod curves;
mod heat_map;
mod plot;
mod scale;
mod time_chart;

use std::fmt::{self, Write as _};

use serde_json::Value;

use super::{BenchReport, ReportSection, ReportTable, SectionContent, goal};

/// A table with at most this many columns takes half the page's width.
const COLUMNS_HALF: usize = 6;
/// The number of line colours.
const COLOURS: usize = 8;

pub(super) fn render(report: &BenchReport) -> Result<String, fmt::Error> {
    let mut page = String::new();
    let title = Escaped(&report.title);
    writeln!(page, "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">")?;
    writeln!(page, "<meta name=\"viewport\" content=\"width=device-width\">")?;
    writeln!(page, "<title>{title}</title>\n<style>\n{}</style>", include_str!("page.css"))?;
    writeln!(page, "<main>\n<header>\n<h1>{title}</h1>")?;
    let about = format!("{}\n{}", report.circumstances, report.surroundings);
    for line in about.lines() {
        writeln!(page, "<p>{}</p>", Escaped(line))?;
    }
    writeln!(page, "<p>{}</p>\n</header>", Escaped(&settings(&report.settings)))?;
    if !report.goals.is_empty() {
        writeln!(page, "<section class=\"wide\">\n<h2>Goals</h2>")?;
        write_table(&mut page, &goal::table(&report.goals))?;
        writeln!(page, "</section>")?;
    }
    for section in &report.sections {
        write_section(&mut page, section)?;
    }
    writeln!(page, "</main>\n</html>")?;
    Ok(page)
}

fn write_section(
    page: &mut String,
    ReportSection { title, text, content }: &ReportSection,
) -> fmt::Result {
    let width = match content {
        SectionContent::Data(_) => return Ok(()),
        SectionContent::Times(_) => "half",
        SectionContent::Table(table) if table.columns.len() <= COLUMNS_HALF => "half",
        _ => "wide",
    };
    writeln!(page, "<section class=\"{width}\">\n<h2>{}</h2>", Escaped(title))?;
    for line in text.lines() {
        writeln!(page, "<p>{}</p>", Escaped(line))?;
    }
    match content {
        SectionContent::Text | SectionContent::Data(_) => {}
        SectionContent::Table(table) => write_table(page, table)?,
        SectionContent::HeatMap(map) => heat_map::draw(page, map)?,
        SectionContent::Times(times) => curves::draw(page, times)?,
        SectionContent::Course(chart) => time_chart::draw(page, chart)?,
    }
    writeln!(page, "</section>")
}

fn write_table(page: &mut String, table: &ReportTable) -> fmt::Result {
    write!(page, "<table>\n<tr><th>{}", Escaped(&table.heading))?;
    for column in &table.columns {
        write!(page, "<th>{}", Escaped(&column.name))?;
    }
    for row in &table.rows {
        write!(page, "\n<tr><th>{}", Escaped(&row.name))?;
        for cell in table.texts(row) {
            write!(page, "<td>{}", Escaped(&cell))?;
        }
    }
    writeln!(page, "\n</table>")
}

/// Formats a run's options as one line.
fn settings(settings: &Value) -> String {
    let settings = settings.as_object().into_iter().flatten();
    let given = settings.filter(|(_, value)| !value.is_null());
    let shown = given.map(|(name, value)| format!("{name} {}", value.to_string().replace('"', "")));
    shown.collect::<Vec<_>>().join(" · ")
}

fn legend<'a>(page: &mut String, names: impl Iterator<Item = (usize, &'a str)>) -> fmt::Result {
    write!(page, "<ul class=\"legend\">")?;
    for (nth, name) in names {
        write!(page, "<li class=\"colour-{}\">{}", nth % COLOURS, Escaped(name))?;
    }
    writeln!(page, "</ul>")
}

/// Escapes text for HTML content or a double-quoted attribute.
#[derive(Debug, Clone, Copy)]
struct Escaped<'a>(&'a str);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|character| match character {
            '&' => f.write_str("&amp;"),
            '<' => f.write_str("&lt;"),
            '>' => f.write_str("&gt;"),
            '"' => f.write_str("&quot;"),
            other => f.write_char(other),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_text_is_escaped() {
        let mut table = ReportTable::new("<b>", [("\"", 0)]);
        table.push("a & b", ["<script>"]);
        let mut page = String::new();
        write_table(&mut page, &table).unwrap();
        assert_eq!(
            page,
            "<table>\n<tr><th>&lt;b&gt;<th>&quot;\n<tr><th>a &amp; b<td>&lt;script&gt;\n</table>\n"
        );
    }

    #[test]
    fn options_that_were_not_given_are_not_shown() {
        let options = serde_json::json!({"regions": 5, "rates": [1, 2], "binary": null});
        assert_eq!(settings(&options), "rates [1,2] · regions 5");
    }
}
