//! A caller's region may lag, so a change names the state of the space on which the caller has decided.
//!
//! For example, a region that was cut off has not heard of a new space. Its "create in b and c" would move the data of
//! a space in a and b. With [`SpaceCondition::Absent`], the agreed list refuses that call.
//!
//! The proposing region checks the condition, on the list on which the agreement then builds. So conditions need no
//! format of their own, and the Raft leader may run any release.

use super::{Space, SpaceName, SpaceRefusal};

/// The state that a change expects of the live space with its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SpaceCondition {
    /// The change applies in any case.
    Always,
    /// No live space has the name.
    Absent,
    /// A live space has the name.
    Present,
    /// The space has one of these [tags](Space::etag).
    Etags(Vec<String>),
}

impl SpaceCondition {
    /// Refuses a change of `name` unless the `live` space of that name is as expected.
    pub(super) fn check(&self, name: SpaceName, live: Option<&Space>) -> Result<(), SpaceRefusal> {
        match (self, live) {
            (Self::Absent, Some(_)) => Err(SpaceRefusal::Exists(name)),
            (Self::Present | Self::Etags(_), None) => Err(SpaceRefusal::Missing(name)),
            (Self::Etags(tags), Some(space)) if !tags.contains(&space.etag()) => {
                Err(SpaceRefusal::Changed(name))
            }
            _ => Ok(()),
        }
    }
}

impl Space {
    /// Returns a tag of its id, regions, witness and `outside`. Reports on copies do not change it.
    ///
    /// The tag is a hash, because a restored list uses its versions again. All releases must compute the same one.
    pub fn etag(&self) -> String {
        let regions: Vec<_> = self.regions().map(|region| region.to_string()).collect();
        let witness = self.witness.map(|region| region.to_string()).unwrap_or_default();
        let text = format!("{} {} {witness} {}", self.id, regions.join(","), self.outside.name());
        blake3::hash(text.as_bytes()).to_hex()[..16].to_owned()
    }
}
