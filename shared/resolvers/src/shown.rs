//! These types describe an item's visible value and its conflicts.

use tombolo_datatypes::{
    Element, Entry, JsonText, Live, Outcome, Presence, RegisterState, SetState, Write, Written,
};

/// A value as a reader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShownValue<'a> {
    /// JSON as it was sent.
    Json(&'a JsonText),
    /// A counter's value.
    Integer(i64),
    /// A counter's value, clamped because merging has pushed it out of range.
    Clamped(i64),
    /// A flag's value.
    Boolean(bool),
    /// A set's elements.
    Set(ShownSet<'a>),
}

impl ShownValue<'_> {
    /// Converts the value to JSON text.
    pub fn to_json(self) -> JsonText {
        match self {
            Self::Json(text) => text.clone(),
            Self::Boolean(value) => JsonText::from(value),
            Self::Integer(number) | Self::Clamped(number) => JsonText::from(number),
            Self::Set(set) => {
                let texts: Vec<_> = set.elements().map(|element| element.text().as_str()).collect();
                JsonText::from_checked(&format!("[{}]", texts.join(",")))
            }
        }
    }
}

/// The elements of a set that are present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShownSet<'a> {
    pub(crate) state: &'a SetState,
    pub(crate) wins: Presence,
}

/// A register's concurrent values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Siblings<'a>(pub(crate) &'a RegisterState);

/// An item as a reader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shown<'a> {
    /// The item was never written, or is deleted.
    Nothing,
    /// One value, and the latest of the changes behind it.
    Value(ShownValue<'a>, Written),
    /// Several concurrent values.
    Siblings(Siblings<'a>),
}

/// A write as reported to clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Told<'a> {
    /// The change.
    pub written: Written,
    /// The written value, or `None` for a removal.
    pub value: Option<ShownValue<'a>>,
}

/// A live write that loses now, or had lost when it was settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lost<'a> {
    /// The set element written, or `None` for the item itself.
    pub element: Option<&'a Element>,
    /// The losing write.
    pub lost: Told<'a>,
    /// The winning write.
    pub kept: Told<'a>,
    /// The reason for the loss.
    pub reason: Reason,
    /// The conflict's outcome, which is never `Covered`.
    pub outcome: Outcome,
}

impl<'a> Lost<'a> {
    /// Returns a register's conflicts with `standing`. Two deletions do not conflict.
    pub(crate) fn beside(standing: &'a Entry<Write>, register: &'a RegisterState) -> Vec<Self> {
        let kept = Told::of(standing);
        let has_lost_to = |write: &Entry<Write>| {
            let delete_both = write.value.value.is_none() && standing.value.value.is_none();
            write.dot != standing.dot && !delete_both
        };
        let all = register.live.outcomes();
        let losers = all.filter(|(write, outcome)| has_lost(*outcome, has_lost_to(write)));
        let lost = losers.map(|(write, outcome)| Self {
            element: None,
            lost: Told::of(write),
            kept,
            reason: Reason::Concurrent,
            outcome,
        });
        lost.collect()
    }
}

/// True if a write with `outcome` counts as lost. `loses` decides for an open one.
pub(crate) fn has_lost(outcome: Outcome, loses: bool) -> bool {
    match outcome {
        Outcome::Open => loses,
        Outcome::Restored | Outcome::Dismissed => true,
        Outcome::Covered => false,
    }
}

/// The reason why a write lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The write was concurrent with the winner.
    Concurrent,
    /// The value is below the winner, and the table keeps the maximum.
    LowerThanStanding,
    /// The value is above the winner, and the table keeps the minimum.
    HigherThanStanding,
    /// The author had not seen the deletion that opened the current generation.
    EarlierGeneration,
}

impl<'a> Shown<'a> {
    /// Returns the value if there is exactly one.
    pub fn value(&self) -> Option<ShownValue<'a>> {
        match self {
            Self::Value(value, _) => Some(*value),
            Self::Nothing | Self::Siblings(_) => None,
        }
    }

    /// True if at least one value is visible.
    pub fn is_value(&self) -> bool {
        !matches!(self, Self::Nothing)
    }
}

impl<'a> ShownSet<'a> {
    /// Returns the elements in JSON order. A number appears once, however many spellings it has.
    pub fn elements(self) -> impl Iterator<Item = &'a Element> + Clone {
        self.state.shown(self.wins)
    }
}

impl<'a> Siblings<'a> {
    /// Wraps a register's live values.
    pub fn of(register: &'a RegisterState) -> Self {
        Self(register)
    }

    /// Builds a register that holds only these values.
    pub fn to_register(self) -> RegisterState {
        let values = self.values();
        let writes = values.map(|(value, written)| Entry::new(written, Some(value.clone()).into()));
        RegisterState { live: Live::from_entries(writes.collect()), kept: None }
    }

    /// Returns the values with their changes, earliest first.
    pub fn values(self) -> impl Iterator<Item = (&'a JsonText, Written)> + Clone {
        self.0.live.iter().filter_map(|write| Some((write.value.value.as_ref()?, write.written())))
    }
}

impl Reason {
    /// All reasons.
    pub const ALL: [Self; 4] = [
        Self::Concurrent,
        Self::LowerThanStanding,
        Self::HigherThanStanding,
        Self::EarlierGeneration,
    ];

    /// Returns the name used in conflict records.
    pub fn name(self) -> &'static str {
        match self {
            Self::Concurrent => "concurrent",
            Self::LowerThanStanding => "lower_than_standing",
            Self::HigherThanStanding => "higher_than_standing",
            Self::EarlierGeneration => "earlier_generation",
        }
    }
}

impl<'a> Told<'a> {
    /// Wraps a register's write.
    pub(crate) fn of(write: &'a Entry<Write>) -> Self {
        let value = write.value.value.as_ref().map(ShownValue::Json);
        Self { written: write.written(), value }
    }

    /// Returns the reader's view if this write is the sole winner.
    pub(crate) fn shown(self) -> Shown<'a> {
        self.value.map_or(Shown::Nothing, |value| Shown::Value(value, self.written))
    }
}
