//! The witness of a space can change while its members run, so they take it from the list of spaces.

use std::sync::Arc;

use tombolo_replication::space::SpaceId;

use super::{AgreementHandle, AgreementInput};
use crate::status::spaces::SpacesStatus;

impl AgreementHandle {
    /// Keeps the witness as the list names it, until the region stops.
    pub(crate) async fn follow_witness(self: Arc<Self>, spaces: SpacesStatus, id: SpaceId) {
        let mut known = spaces.get();
        let mut current = None;
        loop {
            if let Some(space) = known.list.as_ref().and_then(|list| list.get(id)) {
                // A region that leaves votes as a member until its copy stops.
                let has_copy = |name| space.copy(name).is_some_and(|copy| copy.state.runs());
                let name = space.witness.filter(|name| !has_copy(*name));
                let witness =
                    name.and_then(|name| Some((name, known.addresses.get(&name)?.clone())));
                if current.as_ref() != Some(&witness) {
                    self.transport.set_witness(witness.as_ref());
                    current = Some(witness);
                    if self.send(AgreementInput::Connections).await.is_err() {
                        return;
                    }
                }
            }
            known = spaces.after(&known).await;
        }
    }
}
