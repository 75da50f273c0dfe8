//! Version 3 of a definition appends what version 2 cannot hold.
//!
//! Each field's default means "as in version 2". A field is read from a table in [`ExtensionV3::of`] and
//! written to one in [`ExtensionV3::apply`].

use serde::{Deserialize, Serialize};
use tombolo_causality::Dot;
use tombolo_replication::{Cut, Preset, Reign, Strategy, TableDefinition};

use super::decode_consistency;
use super::strategy::{StrategyV2, check_strategy};
use crate::DecodeError;
use crate::rules::{FormatViolation, at_most};

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct ExtensionV3 {
    preset: Option<PresetV3>,
    created_with: Option<(StrategyV2, String)>,
    /// The cuts, by the place of their end. Each has the change that closed it, if one has.
    cuts: Vec<(usize, Option<Dot>)>,
    forgotten: u32,
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
enum PresetV3 {
    Balanced,
    WriteHeavy,
    ReadHeavy,
    /// No preset: the table is between the two steps of a change.
    Changing,
}

impl ExtensionV3 {
    pub(super) fn of(table: &TableDefinition) -> Result<Self, FormatViolation> {
        let preset = match table.shape.strategy {
            Strategy::Quorum(quorum) if quorum.is_changing => Some(PresetV3::Changing),
            Strategy::Quorum(quorum) => quorum.preset.map(PresetV3::from),
            Strategy::MultiLeader | Strategy::LeaderFollower(_) => None,
        };
        let created_with = table.created_with.map(|(strategy, consistency)| {
            check_strategy(strategy).map(|()| (strategy.into(), consistency.name().to_owned()))
        });
        let cuts = table.reign.ends.iter().enumerate().filter_map(|(at, end)| match end.cut? {
            Cut::Open => Some((at, None)),
            Cut::Closed(by) => Some((at, Some(by))),
        });
        let cuts: Vec<_> = cuts.collect();
        at_most("cuts", cuts.len(), Reign::CUTS_MAX)?;
        at_most(
            "former home regions of a table",
            table.reign.ends.len() - cuts.len(),
            Reign::ENDS_MAX,
        )?;
        let created_with = created_with.transpose()?;
        let forgotten = table.reign.forgotten;
        Ok(Self { preset, created_with, cuts, forgotten })
    }

    /// Completes a table that was decoded as far as version 2 goes.
    pub(super) fn apply(&self, table: &mut TableDefinition) -> Result<(), DecodeError> {
        if let Strategy::Quorum(quorum) = &mut table.shape.strategy {
            quorum.preset = self.preset.and_then(PresetV3::preset);
            quorum.is_changing = self.preset == Some(PresetV3::Changing);
        }
        if let Some((strategy, consistency)) = &self.created_with {
            table.created_with = Some(((*strategy).into(), decode_consistency(consistency)?));
        }
        for (at, closed_by) in &self.cuts {
            let end =
                table.reign.ends.get_mut(*at).ok_or(DecodeError::Malformed { what: "cut" })?;
            end.cut = Some(closed_by.map_or(Cut::Open, Cut::Closed));
        }
        table.reign.forgotten = self.forgotten;
        Ok(())
    }
}

impl From<Preset> for PresetV3 {
    fn from(preset: Preset) -> Self {
        match preset {
            Preset::Balanced => Self::Balanced,
            Preset::WriteHeavy => Self::WriteHeavy,
            Preset::ReadHeavy => Self::ReadHeavy,
        }
    }
}

impl PresetV3 {
    fn preset(self) -> Option<Preset> {
        match self {
            Self::Balanced => Some(Preset::Balanced),
            Self::WriteHeavy => Some(Preset::WriteHeavy),
            Self::ReadHeavy => Some(Preset::ReadHeavy),
            Self::Changing => None,
        }
    }
}
