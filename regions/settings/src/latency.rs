//! The latency matrix holds measured round trips between the fifteen [`places`](crate::places).
//!
//! The figures are pings between cloud regions; `data/aws-rtt-ms-2020-06-05.tsv` gives their source. The
//! compiler parses that table, so a damaged or incomplete one does not build and a lookup cannot fail. Only
//! demos, simulations and benchmarks use them. A running region measures its own links.

mod table;

use core::fmt::Write as _;
use std::time::Duration;

use crate::places::{COUNT, PLACES, Place};

/// The number of items: 15 places with 14 others each.
pub const ROUND_TRIPS: usize = COUNT * (COUNT - 1);

/// The source given in the table's first line.
const SOURCE: &str =
    "github vitorenesduarte/fantoch@aea6e324 latency_aws/2020_06_05 (MIT/Apache-2.0)";

/// The round-trip time between two places, as `ping` reported it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rtt {
    /// The shortest.
    pub min: Duration,
    /// The mean.
    pub avg: Duration,
    /// The longest.
    pub max: Duration,
    /// The standard deviation. Small values are limited by the rounding of `ping`.
    pub mdev: Duration,
}

/// Measured round trips from every place to every place, itself included.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LatencyMatrix {
    /// The round trips, indexed by sender and then by receiver.
    rtts: [[Rtt; COUNT]; COUNT],
}

static MEASURED: LatencyMatrix =
    LatencyMatrix { rtts: table::parse(include_str!("../data/aws-rtt-ms-2020-06-05.tsv")) };

impl LatencyMatrix {
    /// Returns the built-in measurements.
    pub fn measured() -> &'static Self {
        &MEASURED
    }

    /// Returns the round trip measured by `from`. The reverse was measured separately and differs by less
    /// than 1 %.
    pub fn rtt(&self, from: &Place, to: &Place) -> Rtt {
        self.rtts[from.index][to.index]
    }

    /// Returns half the mean round trip. This assumes symmetric paths, which pings cannot verify.
    pub fn one_way(&self, from: &Place, to: &Place) -> Duration {
        self.rtt(from, to).avg / 2
    }

    /// Returns all [`ROUND_TRIPS`] items in loadable form, one `{"key":…,"value":…}` per line.
    ///
    /// Each ordered pair of distinct places has one item, `from/to`, in the order of [`PLACES`]. It holds the
    /// table's figures to the microsecond, and their source.
    pub fn to_items(&self) -> String {
        let mut lines = String::new();
        for from in &PLACES {
            for to in PLACES.iter().filter(|to| to.index != from.index) {
                let Rtt { min, avg, max, mdev } = self.rtt(from, to);
                let [min, avg, max, mdev] = [min, avg, max, mdev].map(milliseconds);
                // The names need no JSON escaping, and writing to a string cannot fail.
                writeln!(
                    lines,
                    "{{\"key\":\"{from}/{to}\",\"value\":{{\"from\":\"{from}\",\"to\":\"{to}\",\
                     \"rtt_ms\":{{\"min\":{min},\"avg\":{avg},\"max\":{max},\"mdev\":{mdev}}},\
                     \"source\":\"{SOURCE}\"}}}}",
                    from = from.name,
                    to = to.name,
                )
                .ok();
            }
        }
        lines
    }
}

/// Formats milliseconds with up to three decimals.
fn milliseconds(duration: Duration) -> String {
    let micros = duration.as_micros();
    let digits = format!("{}.{:03}", micros / 1_000, micros % 1_000);
    digits.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use tombolo_causality::RegionId;

    use super::*;
    use crate::places::{self, PLACES};

    const FILE: &str = include_str!("../data/round_trips.ndjson");
    const TABLE: &str = include_str!("../data/aws-rtt-ms-2020-06-05.tsv");

    fn place(name: &str) -> &'static Place {
        places::find(RegionId::new(name).unwrap()).unwrap()
    }

    #[test]
    fn mean_round_trips_round_to_the_published_milliseconds() {
        let names = [
            "us-east",
            "us-west",
            "eu-west",
            "eu-central",
            "ap-southeast",
            "ap-northeast",
            "au-southeast",
            "sa-east",
        ];
        let published: [&[u128]; 7] = [
            &[73, 71, 86, 236, 152, 198, 113],
            &[127, 158, 163, 101, 139, 180],
            &[24, 187, 204, 254, 184],
            &[178, 244, 282, 203],
            &[77, 90, 338],
            &[104, 268],
            &[309],
        ];
        for (from, row) in published.iter().enumerate() {
            for (offset, published_ms) in row.iter().enumerate() {
                let (from, to) = (place(names[from]), place(names[from + 1 + offset]));
                let avg = LatencyMatrix::measured().rtt(from, to).avg;
                let rounded_ms = (avg.as_micros() + 500) / 1_000;
                assert_eq!(rounded_ms, *published_ms, "{} to {}", from.name, to.name);
            }
        }
    }

    #[test]
    fn every_measurement_is_in_order_and_a_place_is_nearest_to_itself() {
        let matrix = LatencyMatrix::measured();
        for from in &PLACES {
            for to in &PLACES {
                let rtt = matrix.rtt(from, to);
                assert!(rtt.min > Duration::ZERO, "{} to {}", from.name, to.name);
                assert!(rtt.min <= rtt.avg && rtt.avg <= rtt.max, "{} to {}", from.name, to.name);
                assert!(from == to || rtt.avg > matrix.rtt(from, from).avg);
            }
        }
    }

    #[test]
    fn deviations_are_spread_as_published() {
        let matrix = LatencyMatrix::measured();
        let mut deviations: Vec<_> =
            matrix.rtts.iter().flatten().map(|rtt| rtt.mdev.as_micros()).collect();
        deviations.sort_unstable();
        let tenths_of_ms = |micros: u128| (micros + 50) / 100;
        let median = deviations[112];
        let p95 = deviations[213];
        assert_eq!([median, p95, deviations[224]].map(tenths_of_ms), [4, 24, 56]);
    }

    #[test]
    fn both_directions_were_measured_and_agree_within_a_hundredth() {
        let matrix = LatencyMatrix::measured();
        for from in &PLACES {
            for to in PLACES.iter().filter(|to| *to != from) {
                let (there, back) = (matrix.rtt(from, to).avg, matrix.rtt(to, from).avg);
                let apart = there.abs_diff(back);
                assert!(apart * 100 < there, "{} to {}: {there:?}, {back:?}", from.name, to.name);
            }
        }
    }

    #[test]
    fn one_way_is_half_of_the_mean() {
        let (from, to) = (place("us-east"), place("eu-west"));
        let matrix = LatencyMatrix::measured();
        assert_eq!(matrix.rtt(from, to).avg, Duration::from_micros(70_508));
        assert_eq!(matrix.one_way(from, to), Duration::from_micros(35_254));
    }

    #[test]
    fn the_file_holds_every_round_trip_as_it_was_measured() {
        assert!(
            FILE == LatencyMatrix::measured().to_items(),
            "run: cargo run -p tombolo-settings --example write_round_trips \
             > regions/settings/data/round_trips.ndjson"
        );
        assert_eq!(FILE.lines().count(), ROUND_TRIPS);
    }

    #[test]
    fn an_item_has_the_digits_of_its_line_in_the_table() {
        let aws = |name: &str| PLACES.iter().find(|place| place.name == name).unwrap().aws;
        for line in FILE.lines() {
            let fields: Vec<_> = line.split(['"', ':', ',', '}']).collect();
            let member = |name: &str| {
                let at = fields.iter().position(|field| *field == name).unwrap();
                fields[at + 1..].iter().find(|field| !field.is_empty()).copied().unwrap()
            };
            let names = [member("from"), member("to")].map(aws);
            let figures = ["min", "avg", "max", "mdev"].map(member);
            let row = format!("{}\t{}", names.join("\t"), figures.join("\t"));
            assert!(TABLE.lines().any(|measured| measured == row), "{row}");
        }
    }

    #[test]
    fn the_source_is_that_of_the_table() {
        let first = TABLE.lines().next().unwrap();
        assert!(first.ends_with(&format!("Source {SOURCE}")), "{first}");
    }
}
