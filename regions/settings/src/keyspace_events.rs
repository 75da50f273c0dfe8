//! Redis selects its keyspace notifications with letters: `Ex` sends the keys that have expired.

use std::fmt;
use std::str::FromStr;

use super::field::written_as_text;

/// All letters, in the order in which Redis shows them.
const LETTERS: &str = "g$lshzxetdnKEm";

/// The letter `A` stands for the first ten.
const ALL_CLASSES: u16 = (1 << 10) - 1;

/// A value of `notify-keyspace-events`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct KeyspaceEvents(u16);

/// A text with an unknown letter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")]
pub struct KeyspaceEventsError;

impl KeyspaceEvents {
    /// True if it has `letter`.
    pub fn has(self, letter: char) -> bool {
        bits_of(letter).is_some_and(|bits| self.0 & bits == bits)
    }

    /// Returns the letters of both.
    #[must_use]
    pub fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// True if it names a kind of channel. Otherwise nothing is sent.
    pub fn has_channels(self) -> bool {
        self.has('K') || self.has('E')
    }
}

fn bits_of(letter: char) -> Option<u16> {
    if letter == 'A' { Some(ALL_CLASSES) } else { LETTERS.find(letter).map(|place| 1 << place) }
}

impl FromStr for KeyspaceEvents {
    type Err = KeyspaceEventsError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut bits = 0;
        for letter in text.chars() {
            bits |= bits_of(letter).ok_or(KeyspaceEventsError)?;
        }
        Ok(Self(bits))
    }
}

impl fmt::Display for KeyspaceEvents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rest = *self;
        if self.has('A') {
            f.write_str("A")?;
            rest.0 &= !ALL_CLASSES;
        }
        f.write_str(&LETTERS.replace(|letter| !rest.has(letter), ""))
    }
}

written_as_text!(KeyspaceEvents);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_are_shown_in_one_order_and_unknown_ones_are_refused() {
        for (given, shown) in [("", ""), ("Egxx", "gxE"), ("mKEAn", "AnKEm"), ("dtexzhsl$g", "A")] {
            assert_eq!(given.parse::<KeyspaceEvents>().unwrap().to_string(), shown);
        }
        for bad in ["k", "E x", "é"] {
            assert_eq!(bad.parse::<KeyspaceEvents>(), Err(KeyspaceEventsError));
        }
    }
}
