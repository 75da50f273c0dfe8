//! Draws a time chart, with its events shaded behind the lines.

use std::fmt;

use super::legend;
use super::plot::Plot;
use super::scale::AxisScale;
use crate::report::chart::TimeChart;

pub(super) fn draw(page: &mut String, chart: &TimeChart) -> fmt::Result {
    let points = || chart.lines.iter().flat_map(|line| &line.points);
    let last_s = points().map(|(s, _)| *s).fold(0.0, f64::max);
    let high = points().map(|(_, figure)| *figure).fold(0.0, f64::max);
    let (x, y) = (AxisScale::linear(0.0, last_s), AxisScale::linear(0.0, high));
    legend(page, chart.lines.iter().map(|line| line.name.as_str()).enumerate())?;
    let mut plot = Plot::begin(page, Plot::WHOLE, (x, "seconds"), (y, &chart.height))?;
    for mark in &chart.marks {
        plot.shade(mark.from_s, mark.to_s, &mark.name)?;
    }
    for (nth, line) in chart.lines.iter().enumerate() {
        plot.line(nth, &line.name, &line.points)?;
    }
    plot.end()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::chart::{ChartAnnotation, Line};

    #[test]
    fn events_are_drawn_behind_the_lines() {
        let lines = vec![Line { name: "lag".to_owned(), points: vec![(0.0, 0.0), (10.0, 100.0)] }];
        let marks = vec![ChartAnnotation { name: "cut".to_owned(), from_s: 2.0, to_s: 4.0 }];
        let mut drawn = String::new();
        draw(&mut drawn, &TimeChart { height: "ms".to_owned(), lines, marks }).unwrap();
        let (stretch, line) =
            (drawn.find(">cut</text>"), drawn.find("d=\"M48.0 262.0L1266.0 22.0\""));
        assert!(stretch.is_some() && stretch < line, "{drawn}");
    }
}
