//! Holds named latency histograms and their percentiles.
//!
//! JSON stores a histogram in the compressed V2 format of `HdrHistogram`, in base64, which its tools read.
//! The percentiles are stored too, for readers without those tools.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hdrhistogram::Histogram;
use hdrhistogram::serialization::{Deserializer, Serializer as _, V2DeflateSerializer};
use serde::ser::Error as _;
use serde::{Deserialize, Serialize, Serializer};

use super::figures::quotient;

/// Percentiles of a time, in microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct Percentiles {
    pub(crate) p50_us: f64,
    pub(crate) p90_us: f64,
    pub(crate) p99_us: f64,
    pub(crate) p999_us: f64,
    pub(crate) max_us: f64,
    pub(crate) count: u64,
}

impl Percentiles {
    /// Computes the percentiles of a histogram in nanoseconds.
    pub(crate) fn of_ns(histogram: &Histogram<u64>) -> Self {
        let at = |quantile| quotient(histogram.value_at_quantile(quantile), 1_000);
        Self {
            p50_us: at(0.5),
            p90_us: at(0.9),
            p99_us: at(0.99),
            p999_us: at(0.999),
            max_us: quotient(histogram.max(), 1_000),
            count: histogram.len(),
        }
    }
}

/// A named latency histogram.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(try_from = "Written")]
pub(crate) struct LatencyCurve {
    pub(crate) name: String,
    /// In nanoseconds.
    pub(crate) ns: Histogram<u64>,
}

/// The JSON form of a histogram.
#[derive(Serialize, Deserialize)]
struct Written {
    name: String,
    percentiles: Percentiles,
    hdr_v2_ns: String,
}

impl Serialize for LatencyCurve {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut bytes = Vec::new();
        let encoded = V2DeflateSerializer::new().serialize(&self.ns, &mut bytes);
        encoded.map_err(S::Error::custom)?;
        let written = Written {
            name: self.name.clone(),
            percentiles: Percentiles::of_ns(&self.ns),
            hdr_v2_ns: STANDARD.encode(bytes),
        };
        written.serialize(serializer)
    }
}

impl TryFrom<Written> for LatencyCurve {
    type Error = String;

    fn try_from(written: Written) -> Result<Self, Self::Error> {
        let unreadable = |reason: String| format!("the histogram of {}: {reason}", written.name);
        let bytes = STANDARD.decode(&written.hdr_v2_ns);
        let bytes = bytes.map_err(|error| unreadable(error.to_string()))?;
        let ns = Deserializer::new().deserialize(&mut bytes.as_slice());
        let ns = ns.map_err(|error| unreadable(error.to_string()))?;
        Ok(Self { name: written.name, ns })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn up_to_a_millisecond() -> Histogram<u64> {
        let mut histogram = Histogram::new_with_bounds(1_000, 60_000_000_000, 3).unwrap();
        for us in 1..=1_000_u64 {
            histogram.record(us * 1_000).unwrap();
        }
        histogram
    }

    #[test]
    fn percentiles_are_in_microseconds() {
        let found = Percentiles::of_ns(&up_to_a_millisecond());
        for (found, expected) in [
            (found.p50_us, 500.0),
            (found.p90_us, 900.0),
            (found.p99_us, 990.0),
            (found.p999_us, 999.0),
            (found.max_us, 1_000.0),
        ] {
            assert!((found - expected).abs() <= expected / 500.0, "{found} {expected}");
        }
        assert_eq!(found.count, 1_000);
    }

    #[test]
    fn whole_histograms_are_read_back_and_damaged_ones_are_refused_by_name() {
        let times = LatencyCurve { name: "PUT".to_owned(), ns: up_to_a_millisecond() };
        let text = serde_json::to_string(&times).unwrap();
        assert!(text.contains(r#""hdr_v2_ns":"HISTFAAA"#), "{text}");
        assert_eq!(serde_json::from_str::<LatencyCurve>(&text).unwrap(), times);
        let damaged = text.replace("HISTF", "AAAAA");
        let refused = serde_json::from_str::<LatencyCurve>(&damaged).unwrap_err().to_string();
        assert!(refused.starts_with("the histogram of PUT: "), "{refused}");
    }
}
