//! The stored identity must be the last one written, or one being written at a crash.

use tombolo_causality::{Incarnation, RegionId, ReplicaId};
use tombolo_storage::{Identity, StorageError, disk::Disk};

use super::failure::Failure;

/// The identities that a read may return.
#[derive(Debug, Default)]
pub(crate) struct ExpectedIdentities {
    /// The last identity written successfully.
    durable: Option<Identity>,
    /// The identities whose writes were interrupted since then. A kill leaves each of them visible.
    attempted: Vec<Identity>,
    minted: u64,
}

impl ExpectedIdentities {
    /// Creates the identity of a new incarnation.
    pub(crate) fn mint(&mut self) -> Identity {
        self.minted += 1;
        let region = RegionId::new("us-east").unwrap();
        Identity {
            cluster: "crashes".to_owned(),
            replica: ReplicaId::new(region, Incarnation(self.minted)),
        }
    }

    /// Reads the identity and checks it.
    pub(crate) fn read(&self, disk: &dyn Disk) -> Result<Option<Identity>, Failure> {
        let found = match Identity::read(disk) {
            Err(error @ StorageError::IdentityMalformed { .. }) => {
                return Err(Failure::Wrong(error.to_string()));
            }
            read => read?,
        };
        let holds =
            found == self.durable || found.as_ref().is_some_and(|it| self.attempted.contains(it));
        Failure::unless(holds, || format!("{found:?} is the identity instead of {self:?}"))?;
        Ok(found)
    }

    pub(crate) fn write(&mut self, identity: &Identity, disk: &dyn Disk) -> Result<(), Failure> {
        self.attempted.push(identity.clone());
        identity.write(disk)?;
        self.durable = self.attempted.pop();
        self.attempted.clear();
        Ok(())
    }

    /// Accepts the identity that survived a power cut as the durable one.
    pub(crate) fn settle(&mut self, disk: &dyn Disk) -> Result<(), Failure> {
        self.durable = self.read(disk)?;
        self.attempted.clear();
        Ok(())
    }
}
