//! Pages show states and severities in colours.

use tombolo_bodies::capacity::CapacityLevel;
use tombolo_bodies::links::LinkState;
use tombolo_findings::{Health, ImpactLevel, RegionState, Severity};

/// A state that has a colour.
pub(super) trait Tone {
    /// The CSS class of its colour.
    fn tone(&self) -> &'static str;
}

impl Tone for LinkState {
    fn tone(&self) -> &'static str {
        match self {
            Self::Up => "ok",
            Self::Lagging | Self::Paused => "warn",
            Self::NeedsSnapshot | Self::Down => "bad",
        }
    }
}

impl Tone for RegionState {
    fn tone(&self) -> &'static str {
        match self {
            Self::Up => "ok",
            Self::Lagging(_) | Self::Paused | Self::CatchingUp => "warn",
            Self::LinkDown(_) | Self::Down(_) => "bad",
        }
    }
}

impl Tone for Health {
    fn tone(&self) -> &'static str {
        match self {
            Self::Failing => "bad",
            Self::Degraded => "warn",
            Self::Healthy => "ok",
        }
    }
}

impl Tone for Severity {
    fn tone(&self) -> &'static str {
        match self {
            Self::Error => "bad",
            Self::Warning => "warn",
            Self::Notice => "",
        }
    }
}

impl Tone for ImpactLevel {
    fn tone(&self) -> &'static str {
        match self {
            Self::Failing => "bad",
            Self::Degraded => "warn",
            Self::Working => "ok",
        }
    }
}

impl Tone for CapacityLevel {
    fn tone(&self) -> &'static str {
        match self {
            Self::Ok => "own",
            Self::Warning => "warn",
            Self::Critical => "bad",
        }
    }
}
