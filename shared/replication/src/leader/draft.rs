//! The leader drafts catalog changes for the agreement. A draft changes no local state.
//!
//! An agreed change depends only on catalog changes. An item's write can be lost with its region, and would
//! then hold the agreed change back forever.

use std::sync::Arc;

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

use super::{Applier, Leader, MemberDecision, ReignStep, TableCommand, WriteRefusal};
use crate::space::SpaceCommand;
use crate::{Body, Catalog, Change, MemberCommand, Membership, RunningHash};

/// A call that changes the catalog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CatalogCommand {
    /// A call on a table.
    Table(Box<TableCommand>),
    /// A call on a function.
    Function(super::FunctionCommand),
    /// Steps in the reigns of tables, each table at most once.
    Reigns(Vec<ReignStep>),
    /// A call on the members.
    Members(MemberCommand),
    /// A call or a report on spaces.
    Space(Box<SpaceCommand>),
    /// Lets a joining region count. It has no effect if the list has changed since `version`.
    CaughtUp {
        /// The joining region.
        region: RegionId,
        /// The version of the list whose members it has caught up with.
        version: (u64, u64),
    },
    /// Records that this region decides global claims as the leader of this Raft term. It has no effect if the region
    /// has a record already, or no longer leads.
    ClaimTerm(u32),
    /// Removes a member. It has no effect, and names no change, if the list has changed since `version`.
    Remove {
        /// The member.
        region: RegionId,
        /// The version of the list whose members hold the earlier writes.
        version: (u64, u64),
    },
    /// Records a protocol. It has no effect if a member is missing from `readers`.
    Upgrade {
        /// The protocol.
        protocol: u8,
        /// The regions that are known to read it.
        readers: Vec<RegionId>,
    },
}

/// The result of a call on the present catalog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CatalogDraft {
    /// This change would perform the call.
    Change(Box<Change>),
    /// The call has no effect. The dot identifies the change that already performed it, if any.
    Unchanged(Option<Dot>),
}

impl Leader {
    /// Drafts `command` as the next change of `stream`, on the applied catalog changes in `basis`.
    ///
    /// For an idempotent request, the caller must check [`Self::repeated`] first.
    pub fn draft(
        &self,
        now_ms: u64,
        stream: ReplicaId,
        basis: &VersionVector,
        founding: &Membership,
        command: CatalogCommand,
    ) -> Result<CatalogDraft, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        let members = self.catalog().members().map_or(founding, |members| &**members);
        let mut scratch = Self::resume(stream, Applier::scratch(&self.applier));
        let mut change = match command {
            CatalogCommand::Table(command) => {
                let present = self.catalog().by_name(command.name.as_str());
                match scratch.decide_table(now_ms, *command)? {
                    Some(change) => Box::new(change),
                    None => {
                        return Ok(CatalogDraft::Unchanged(
                            present.map(|table| table.last_changed_by()),
                        ));
                    }
                }
            }
            CatalogCommand::Function(command) => match scratch.draft_function(now_ms, command)? {
                CatalogDraft::Change(change) => change,
                unchanged @ CatalogDraft::Unchanged(_) => return Ok(unchanged),
            },
            CatalogCommand::Reigns(steps) => match scratch.decide_reigns(now_ms, steps)? {
                Some(change) => Box::new(change),
                None => return Ok(CatalogDraft::Unchanged(None)),
            },
            CatalogCommand::Members(command) => {
                match scratch.decide_members(now_ms, founding, command)? {
                    MemberDecision::Change(change) => change,
                    MemberDecision::Unchanged(by) => return Ok(CatalogDraft::Unchanged(by)),
                }
            }
            CatalogCommand::Remove { version, .. } if version != members.version() => {
                return Ok(CatalogDraft::Unchanged(None));
            }
            CatalogCommand::Remove { region, .. } => {
                let removal = MemberCommand::Remove { region, is_lost: false };
                return self.draft(
                    now_ms,
                    stream,
                    basis,
                    founding,
                    CatalogCommand::Members(removal),
                );
            }
            CatalogCommand::Space(command) => {
                let written = scratch.allocate_dot(now_ms, None)?;
                let records = self.catalog().decide_spaces(&command, members, written.dot)?;
                if records.is_empty() {
                    return Ok(CatalogDraft::Unchanged(None));
                }
                Box::new(scratch.change(written, Body::Spaces(records)))
            }
            CatalogCommand::CaughtUp { region, version } => {
                let present = self.catalog().members().filter(|it| it.version() == version);
                let Some(members) = present.and_then(|it| it.with_caught_up(region)) else {
                    return Ok(CatalogDraft::Unchanged(None));
                };
                let written = scratch.allocate_dot(now_ms, None)?;
                Box::new(scratch.change(written, Body::Members(Box::new(members))))
            }
            CatalogCommand::ClaimTerm(raft_term) => {
                let Some(term) = self.next_claim_term(stream, raft_term) else {
                    return Ok(CatalogDraft::Unchanged(None));
                };
                let written = scratch.allocate_dot(now_ms, None)?;
                Box::new(scratch.change(written, Body::ClaimTerm(term)))
            }
            CatalogCommand::Upgrade { protocol, readers } => {
                let all_read = members.listed().iter().all(|it| readers.contains(&it.region));
                if !all_read || self.catalog().protocol() >= protocol {
                    return Ok(CatalogDraft::Unchanged(None));
                }
                let written = scratch.allocate_dot(now_ms, None)?;
                Box::new(scratch.change(written, Body::Upgrade(protocol)))
            }
        };
        let protocol_min = change.protocol_min();
        if !self.catalog().gate().allows(protocol_min) {
            return Err(WriteRefusal::UpgradeNeeded { protocol_min });
        }
        change.deps = Arc::new(basis.iter().filter(|(replica, _)| *replica != stream).collect());
        Ok(CatalogDraft::Change(change))
    }
}

impl Catalog {
    /// The changes that this catalog names.
    pub fn named(&self) -> VersionVector {
        let mut named = VersionVector::new();
        self.dots().for_each(|dot| named.learn(dot));
        named
    }

    /// The catalog changes in `applied`: those that a catalog has `named`, and all agreed ones.
    pub fn changes(named: &VersionVector, applied: &VersionVector) -> VersionVector {
        let agreed = applied.iter().filter(|(replica, _)| replica.is_agreed());
        let mut changes: VersionVector = agreed.collect();
        changes.join(named);
        changes.meet(applied);
        changes
    }

    /// A digest of the tables, the functions, the spaces, the members and the first member.
    pub fn digest(&self, members: &Membership) -> u64 {
        let first = members.sequencer().map(|region| region.to_string());
        let texts = first.into_iter().chain(self.dots().map(|dot| dot.to_string()));
        let hash = texts.fold(RunningHash::default(), |hash, text| hash.after(text.as_bytes()));
        u64::from_le_bytes(hash.0.as_chunks().0[0])
    }
}
