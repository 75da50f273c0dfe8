//! Coordinates place a region on the console's map.

use std::fmt;
use std::str::FromStr;

use super::field::written_as_text;

/// `latitude,longitude` in degrees, or an empty text for no position.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Coordinates(String);

/// A text that is not a position on Earth.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected latitude,longitude in degrees")]
pub struct CoordinatesError;

impl Coordinates {
    /// Returns the degrees north and east, if a position is set.
    pub fn degrees(&self) -> Option<(f64, f64)> {
        let within = |text: &str, limit: f64| {
            text.trim().parse::<f64>().ok().filter(|degrees| degrees.abs() <= limit)
        };
        let (latitude, longitude) = self.0.split_once(',')?;
        within(latitude, 90.0).zip(within(longitude, 180.0))
    }
}

impl FromStr for Coordinates {
    type Err = CoordinatesError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let coordinates = Self(text.to_owned());
        let is_valid = text.is_empty() || coordinates.degrees().is_some();
        is_valid.then_some(coordinates).ok_or(CoordinatesError)
    }
}

impl fmt::Display for Coordinates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

written_as_text!(Coordinates);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_positions_on_earth_are_coordinates() {
        let degrees = |text: &str| text.parse::<Coordinates>().map(|parsed| parsed.degrees());
        assert_eq!(degrees("-33.5, 180"), Ok(Some((-33.5, 180.0))));
        assert_eq!(degrees(""), Ok(None));
        for text in ["1", "91,0", "0,-181", "NaN,0", "0,inf", "1,2,3", ","] {
            assert_eq!(degrees(text), Err(CoordinatesError), "{text}");
        }
    }
}
