//! Defines the data of heat maps and time charts.

use serde::{Deserialize, Serialize};

/// Figures in two dimensions, such as the writing and the reading region.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct HeatMap {
    /// The label of the rows.
    pub(crate) down: String,
    /// The label of the columns.
    pub(crate) across: String,
    pub(crate) rows: Vec<String>,
    pub(crate) columns: Vec<String>,
    /// The value at which the colour saturates.
    pub(crate) hot: f64,
    /// The cells by row, `None` if unmeasured.
    pub(crate) cells: Vec<Vec<Option<HeatCell>>>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct HeatCell {
    /// The value that sets the colour.
    pub(crate) heat: f64,
    /// The main text.
    pub(crate) figure: String,
    /// Lines of small print below it.
    pub(crate) details: Vec<String>,
}

/// A chart of figures over time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct TimeChart {
    /// The label of the vertical axis, with its unit last.
    pub(crate) height: String,
    pub(crate) lines: Vec<Line>,
    pub(crate) marks: Vec<ChartAnnotation>,
}

/// One series of a time chart.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Line {
    pub(crate) name: String,
    /// Seconds since the start and the figure then, in order.
    pub(crate) points: Vec<(f64, f64)>,
}

/// An event that spans a time range.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct ChartAnnotation {
    pub(crate) name: String,
    /// The start, in seconds on the chart.
    pub(crate) from_s: f64,
    pub(crate) to_s: f64,
}
