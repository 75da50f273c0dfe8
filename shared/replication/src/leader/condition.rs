//! A condition decides whether a write proceeds, and which version it replaces.

use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_resolvers::ResolverKind;

use super::{Condition, Leader, WriteRefusal};
use crate::Reign;

/// A predicate that recognizes the item's current version.
pub(super) type IsPresent<'a> = &'a dyn Fn(&VersionVector) -> bool;

impl Leader {
    /// Drops the versions that may name a void write to the item with `state`, and those that name a lost write. They
    /// match under no resolver. The client's own check is not enough, because the change that shows the loss may arrive
    /// between that check and this decision.
    pub(super) fn without_undone_versions(
        &self,
        mut condition: Condition,
        reign: &Reign,
        state: &ItemState,
    ) -> Condition {
        if let Condition::Versions(versions) = &mut condition {
            versions.retain(|version| {
                !reign.may_name_void_write(&version.vector, state)
                    && !self.catalog().starts().has_lost(&version.tags, self.applied())
            });
        }
        condition
    }
}

/// Checks `condition` against an item's `context`. `existed` is true if the item has a visible value.
///
/// Returns the version that the write replaces, if the condition names one.
pub(super) fn check(
    condition: Option<Condition>,
    resolver: ResolverKind,
    (context, is_present): (&VersionVector, IsPresent<'_>),
    existed: bool,
) -> Result<Option<VersionVector>, WriteRefusal> {
    match condition {
        None => Ok(None),
        Some(Condition::Absent) if !existed => Ok(None),
        Some(Condition::Present) if existed => Ok(None),
        Some(Condition::Versions(versions))
            if resolver.keeps_siblings() && !versions.is_empty() =>
        {
            let mut replaced = VersionVector::new();
            for version in &versions {
                replaced.join(&version.vector);
            }
            Ok(Some(replaced))
        }
        Some(Condition::Versions(versions))
            if existed && versions.iter().any(|it| is_present(&it.vector)) =>
        {
            Ok(Some(context.clone()))
        }
        Some(_) => Err(WriteRefusal::VersionMismatch),
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::fixtures::upto;

    fn checked(condition: Condition, resolver: ResolverKind, existed: bool) -> Option<u64> {
        let present = upto(5);
        let is_present = |version: &VersionVector| *version == present;
        let present = (&present, &is_present as IsPresent<'_>);
        let replaced = check(Some(condition), resolver, present, existed).ok()?;
        Some(replaced.map_or(0, |replaced| replaced.iter().map(|(_, seq)| seq).sum()))
    }

    #[test]
    fn absent_and_present_check_existence() {
        let lww = ResolverKind::LastWriteWins;
        assert_eq!(checked(Condition::Absent, lww, false), Some(0));
        assert_eq!(checked(Condition::Absent, lww, true), None);
        assert_eq!(checked(Condition::Present, lww, true), Some(0));
        assert_eq!(checked(Condition::Present, lww, false), None);
    }

    #[test]
    fn one_of_the_versions_must_be_the_present_one() {
        let of = |versions: &[u64]| {
            Condition::Versions(versions.iter().map(|seq| upto(*seq).into()).collect())
        };
        let lww = ResolverKind::LastWriteWins;
        assert_eq!(checked(of(&[5]), lww, true), Some(5));
        assert_eq!(checked(of(&[4, 5]), lww, true), Some(5));
        assert_eq!(checked(of(&[4]), lww, true), None);
        assert_eq!(checked(of(&[]), lww, true), None);
        assert_eq!(checked(of(&[5]), lww, false), None);
    }

    #[test]
    fn a_stale_version_selects_the_siblings_to_replace() {
        let stale = Condition::Versions(vec![upto(3).into(), upto(4).into()]);
        assert_eq!(checked(stale.clone(), ResolverKind::Siblings, true), Some(4));
        assert_eq!(checked(stale, ResolverKind::Siblings, false), Some(4));
        // An empty list matches no version.
        assert_eq!(checked(Condition::Versions(Vec::new()), ResolverKind::Siblings, true), None);
    }
}
