//! The region of `default` changes the list of spaces, and tells it to its process.
//!
//! A call succeeds once a majority has agreed. It then waits a while for the copies, and for the other regions to
//! know of them. So the caller can use a new space at once, in any region.

use core::time::Duration;
use std::sync::{Arc, Weak};

use tokio::time::{sleep, timeout};
use tombolo_replication::space::{
    Space, SpaceCommand, SpaceCondition, SpaceGoal, SpaceId, SpaceName, SpaceRefusal, Spaces,
};

use super::Cluster;
use crate::boot::actors::Actors;
use crate::cluster::catalog_order::{Agreed, ConfirmationScope};
use crate::error::{SubmitError, TableError};
use crate::host::clock::random;

/// The time for which a call waits for the copies.
const SETTLE_WAIT: Duration = Duration::from_secs(5);

/// The pause between two checks whether the region has caught up.
const TRANSFER_POLL: Duration = Duration::from_millis(250);

impl Cluster<'_> {
    /// Creates a space, or begins to change it. Returns its latest state, and true if the call created it.
    pub async fn put_space(
        self,
        name: SpaceName,
        goal: SpaceGoal,
        condition: SpaceCondition,
    ) -> Result<(Space, bool), TableError> {
        let id = random().map_err(|error| SubmitError::Unreadable { detail: error.to_string() })?;
        let id = SpaceId(id);
        let copies_max = self.0.settings().spaces_max();
        let caller = self.0.name();
        let command = SpaceCommand::Put { name, id, goal, condition, caller, copies_max };
        let list = self.call_spaces(command).await?;
        // Another call may have dropped it since.
        let space = list.get(id).or(list.named(name));
        let space =
            space.ok_or_else(|| SubmitError::Refused(SpaceRefusal::Unknown(name).into()))?;
        Ok((self.settled(space).await, space.id == id))
    }

    /// Drops a space. Returns it if some copies are not erased yet.
    pub async fn drop_space(
        self,
        name: SpaceName,
        condition: SpaceCondition,
    ) -> Result<Option<Space>, TableError> {
        let list = self.call_spaces(SpaceCommand::Drop { name, condition }).await?;
        let dropped = list.all.iter().rfind(|space| space.name == name && space.is_dropped);
        let Some(space) = dropped else { return Ok(None) };
        let space = self.settled(space).await;
        Ok((!space.has_ended()).then_some(space))
    }

    /// Agrees on `command`, and returns a list that shows it.
    async fn call_spaces(self, command: SpaceCommand) -> Result<Arc<Spaces>, TableError> {
        let order = &self.0.tables.catalog_order;
        let agreed = order.agree_on_spaces(command).await;
        // A refused caller reads the list next, and must find the cause there.
        self.publish_spaces();
        if let Agreed::Done(dot) = agreed? {
            order.confirm(dot, ConfirmationScope::Here).await?;
        }
        Ok(Arc::clone(self.0.data().view().catalog().spaces()))
    }

    /// Returns the state of `space` once all regions know it as settled, or else after [`SETTLE_WAIT`].
    async fn settled(self, space: &Space) -> Space {
        let latest = || self.0.data().view().catalog().space_record(space.id).cloned();
        let mut catalogs = self.0.membership.watch_catalog();
        let wait = async {
            while !latest()?.space.is_settled() {
                catalogs.changed().await.ok()?;
            }
            let order = &self.0.tables.catalog_order;
            order.confirm(latest()?.changed_by, ConfirmationScope::Everywhere).await.ok()
        };
        // The change is agreed in any case, and the returned state tells how far it has come.
        timeout(SETTLE_WAIT, wait).await.ok();
        self.publish_spaces();
        latest().map_or_else(|| space.clone(), |record| record.space)
    }

    /// Tells the process the visible list and the members' addresses, if this is `default`.
    ///
    /// An older list replaces a newer one. A follower has replayed the whole journal before it calls this, so only a
    /// restored database takes the list back.
    pub(crate) fn publish_spaces(self) {
        if self.0.settings().space.is_some() {
            return;
        }
        self.0.process().spaces.update(|known| {
            let awaits_data = self.0.health().awaits_data();
            let view = self.0.data().view();
            let list = view.catalog().spaces();
            let awaits_catalog = awaits_data || (self.0.transfer.is_running() && list.version == 0);
            if awaits_catalog {
                return;
            }
            known.list = Some(Arc::clone(list));
            known.addresses = self.0.membership.addresses_in(view.catalog());
        });
    }

    /// Returns this space's entry in the list, or `None` for `default`.
    pub(crate) fn listed_space(self) -> Option<Space> {
        let id = self.0.settings().space?.id;
        self.0.process().spaces.get().list.as_ref()?.get(id).cloned()
    }

    /// Returns true if the list says that this region leaves this space.
    pub fn is_leaving_space(self) -> bool {
        self.listed_space().is_some_and(|space| space.is_left_by(self.0.name()))
    }
}

impl Actors {
    /// Starts the tasks of the list, if this is `default`.
    pub(crate) fn start_space_list(self: &Arc<Self>) {
        if self.settings.space.is_none() {
            self.cluster().publish_spaces();
            let actors = Arc::downgrade(self);
            let order = self.tables.catalog_order.clone();
            let status = self.process.spaces.clone();
            self.threads.links.run(move || keep_published(actors));
            self.threads.links.run(move || order.record_reports(status));
        }
    }
}

async fn keep_published(actors: Weak<Actors>) {
    let signals = actors
        .upgrade()
        .map(|actors| (actors.membership.watch_catalog(), Arc::clone(&actors.transfer)));
    let Some((mut catalogs, transfer)) = signals else { return };
    loop {
        let is_catching_up = transfer.is_empty() || transfer.is_running();
        match actors.upgrade() {
            Some(actors) => actors.cluster().publish_spaces(),
            None => return,
        }
        tokio::select! {
            biased;
            changed = catalogs.changed() => if changed.is_err() { return },
            () = sleep(TRANSFER_POLL), if is_catching_up => {}
        }
    }
}
