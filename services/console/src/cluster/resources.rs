//! A region's load, and its use of disk and memory, as the Regions page shows them.

use tombolo_bodies::region::ResourcesBody;

use crate::format;

/// A gauge has the colour of a warning from this percentage on.
const WARNING_PERCENT: u64 = 80;
const CRITICAL_PERCENT: u64 = 95;

/// A size beside its bound.
pub(super) struct Gauge {
    pub(super) label: &'static str,
    pub(super) used: String,
    /// The bound, and the percentage of it that is used.
    pub(super) bound: Option<(String, u64)>,
}

/// The figures of a region's row.
pub(super) trait ResourceFigures {
    fn requests(&self) -> String;
    fn errors(&self) -> String;
    fn has_errors(&self) -> bool;
    fn cpu(&self) -> String;
    fn gauges(&self) -> [Gauge; 2];
}

impl ResourceFigures for ResourcesBody {
    fn requests(&self) -> String {
        rate(self.requests_per_s)
    }

    fn errors(&self) -> String {
        rate(self.errors_per_s)
    }

    fn has_errors(&self) -> bool {
        self.errors_per_s > Some(0.0)
    }

    fn cpu(&self) -> String {
        self.cpu_cores.map_or("–".into(), |cores| format!("{cores:.2} cores"))
    }

    fn gauges(&self) -> [Gauge; 2] {
        let disk = self.disk_total_bytes.zip(self.disk_free_bytes);
        [
            Gauge::new("Memory", self.memory_bytes, self.memory_bytes_max),
            Gauge::new(
                "Disk",
                disk.map(|(total, free)| total.saturating_sub(free)),
                self.disk_total_bytes,
            ),
        ]
    }
}

impl Gauge {
    fn new(label: &'static str, used: Option<u64>, bound: Option<u64>) -> Self {
        let percent =
            used.zip(bound).and_then(|(used, bound)| used.saturating_mul(100).checked_div(bound));
        Self {
            label,
            used: used.map_or("–".into(), format::bytes),
            bound: bound.map(format::bytes).zip(percent),
        }
    }

    /// The CSS class of its colour.
    pub(super) fn tone(&self) -> &'static str {
        match self.bound {
            Some((_, CRITICAL_PERCENT..)) => "bad",
            Some((_, WARNING_PERCENT..)) => "warn",
            _ => "own",
        }
    }
}

fn rate(per_s: Option<f64>) -> String {
    match per_s {
        None => "–".into(),
        Some(rate) if rate > 0.0 && rate < 10.0 => format!("{rate:.1}/s"),
        Some(rate) if rate < 10_000.0 => format!("{rate:.0}/s"),
        Some(rate) => format!("{:.0}k/s", rate / 1_000.0),
    }
}
