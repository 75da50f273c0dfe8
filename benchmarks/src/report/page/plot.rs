//! Draws line charts as SVG.

use std::fmt::{self, Write as _};

use super::scale::AxisScale;
use super::{COLOURS, Escaped};

/// The height in SVG units. The page scales plots to fit, so a wider slot needs a wider plot.
const HEIGHT: f64 = 300.0;
/// The horizontal margins.
const LEFT: f64 = 48.0;
const RIGHT: f64 = 14.0;
/// The ends of the vertical axis.
const TOP: f64 = 22.0;
const BOTTOM: f64 = HEIGHT - 38.0;

/// A plot that is being written to a page.
#[derive(Debug)]
pub(super) struct Plot<'a> {
    x: AxisScale,
    y: AxisScale,
    width: f64,
    page: &'a mut String,
}

impl<'a> Plot<'a> {
    /// The width of a plot that has another beside it.
    pub(super) const HALF: f64 = 640.0;
    /// The width of a full-width plot.
    pub(super) const WHOLE: f64 = 2.0 * Self::HALF;

    /// Starts a plot and draws its labelled axes.
    pub(super) fn begin(
        page: &'a mut String,
        width: f64,
        (x, x_name): (AxisScale, &str),
        (y, y_name): (AxisScale, &str),
    ) -> Result<Self, fmt::Error> {
        let plot = Self { x, y, width, page };
        let right = width - RIGHT;
        writeln!(plot.page, "<svg viewBox=\"0 0 {width} {HEIGHT}\" role=\"img\">")?;
        for (figure, label) in &plot.y.ticks {
            let y = plot.y_of(*figure);
            write!(plot.page, "<path class=\"grid\" d=\"M{LEFT} {y:.1}H{right}\"/>")?;
            text(plot.page, "end", (LEFT - 6.0, y + 4.0), label)?;
        }
        for (figure, label) in &plot.x.ticks {
            let x = plot.x_of(*figure);
            write!(plot.page, "<path class=\"grid\" d=\"M{x:.1} {TOP}V{BOTTOM}\"/>")?;
            text(plot.page, "middle", (x, BOTTOM + 15.0), label)?;
        }
        text(plot.page, "middle", (f64::midpoint(LEFT, right), HEIGHT - 6.0), x_name)?;
        text(plot.page, "start", (4.0, 12.0), y_name)?;
        Ok(plot)
    }

    /// Draws the `nth` line, with `name` as its tooltip.
    pub(super) fn line(&mut self, nth: usize, name: &str, points: &[(f64, f64)]) -> fmt::Result {
        write!(self.page, "<path class=\"line colour-{}\" d=\"", nth % COLOURS)?;
        for (place, (x, y)) in points.iter().enumerate() {
            let command = if place == 0 { 'M' } else { 'L' };
            write!(self.page, "{command}{:.1} {:.1}", self.x_of(*x), self.y_of(*y))?;
        }
        writeln!(self.page, "\"><title>{}</title></path>", Escaped(name))
    }

    /// Draws a point of the `nth` line.
    pub(super) fn point(&mut self, nth: usize, (x, y): (f64, f64), tooltip: &str) -> fmt::Result {
        let (x, y, colour) = (self.x_of(x), self.y_of(y), nth % COLOURS);
        write!(
            self.page,
            "<circle class=\"colour-{colour}\" cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"3.5\">"
        )?;
        writeln!(self.page, "<title>{}</title></circle>", Escaped(tooltip))
    }

    /// Shades and labels a range of the horizontal axis.
    pub(super) fn shade(&mut self, from: f64, to: f64, name: &str) -> fmt::Result {
        let (left, right) = (self.x_of(from), self.x_of(to));
        let (width, height) = (right - left, BOTTOM - TOP);
        write!(self.page, "<rect class=\"stretch\" x=\"{left:.1}\" y=\"{TOP}\"")?;
        writeln!(self.page, " width=\"{width:.1}\" height=\"{height}\"/>")?;
        text(self.page, "middle", (f64::midpoint(left, right), TOP - 6.0), name)
    }

    pub(super) fn end(self) -> fmt::Result {
        writeln!(self.page, "</svg>")
    }

    fn x_of(&self, figure: f64) -> f64 {
        LEFT + (self.width - RIGHT - LEFT) * self.x.position(figure)
    }

    fn y_of(&self, figure: f64) -> f64 {
        BOTTOM + (TOP - BOTTOM) * self.y.position(figure)
    }
}

fn text(page: &mut String, anchor: &str, (x, y): (f64, f64), text: &str) -> fmt::Result {
    writeln!(page, "<text class=\"{anchor}\" x=\"{x:.1}\" y=\"{y:.1}\">{}</text>", Escaped(text))
}
