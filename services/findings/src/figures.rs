//! These traits show the figures of a region's reports as text, for the findings and the console.

use tombolo_bodies::capacity::{CapacityResourceBody, CapacityUnit};
use tombolo_bodies::links::LinkBody;

use crate::format;

/// The measurements of a link.
pub trait LinkFigures {
    /// Returns the age of the peer's latest writes that are visible here.
    fn lag(&self) -> String;
    /// Returns the changes that the peer has not acknowledged.
    fn pending(&self) -> String;
    /// Returns the round trip, or a dash if the link is not connected.
    fn round_trip(&self) -> String;
    /// Returns the peer's clock minus this region's.
    fn skew(&self) -> String;
    /// Returns the bytes sent and received.
    fn traffic(&self) -> String;
}

/// The use of something that can fill up.
pub trait CapacityFigures {
    /// Returns the used share of the limit, rounded down.
    fn percent(&self) -> u64;
    /// Returns the use with its unit.
    fn used(&self) -> String;
    /// Returns the limit with its unit.
    fn limit(&self) -> String;
}

impl LinkFigures for LinkBody {
    fn lag(&self) -> String {
        format::duration_ms(self.inbound_lag_ms)
    }

    fn pending(&self) -> String {
        let changes = format::counted(self.outbound_pending_changes, "change");
        match self.outbound_pending_bytes {
            0 => changes,
            size => format!("{changes} ({})", format::bytes(size)),
        }
    }

    fn round_trip(&self) -> String {
        format::latency_ms(self.rtt_ms.filter(|_| self.is_connected()))
    }

    fn skew(&self) -> String {
        let Some(ms) = self.clock_skew_ms else { return "–".to_owned() };
        let sign = match ms {
            ..0 => "−",
            0 => "",
            1.. => "+",
        };
        format!("{sign}{}", format::duration_ms(ms.unsigned_abs()))
    }

    fn traffic(&self) -> String {
        format!("{} / {}", format::bytes(self.bytes_sent), format::bytes(self.bytes_received))
    }
}

impl CapacityFigures for CapacityResourceBody {
    fn percent(&self) -> u64 {
        format::percent(self.used, self.limit)
    }

    fn used(&self) -> String {
        with_unit(self.used, self.unit)
    }

    fn limit(&self) -> String {
        with_unit(self.limit, self.unit)
    }
}

fn with_unit(amount: u64, unit: CapacityUnit) -> String {
    match unit {
        CapacityUnit::Bytes => format::bytes(amount),
        CapacityUnit::Count => format::count(amount),
    }
}
