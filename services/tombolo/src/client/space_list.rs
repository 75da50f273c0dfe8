//! A command asks a region for the spaces beside `default`, to cover them or to name them.

use serde::Deserialize;
use tombolo_bodies::spaces::{DEFAULT_SPACE, SpaceBody};
use tombolo_replication::space::SpaceName;

use super::{Address, CliClient, ProblemReply, RestCall, RestTarget};
use crate::failure::CliError;

/// The live spaces beside `default`, as far as one region shows them to the token.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct SpaceList {
    /// The region that was asked.
    #[serde(skip)]
    region: Option<String>,
    #[serde(default)]
    pub(crate) spaces: Vec<SpaceBody>,
}

impl SpaceList {
    /// Returns true if the asked region answers operators for `space` itself, and passes no call to another region.
    pub(crate) fn is_local(&self, space: &SpaceBody) -> bool {
        let copy = self.region.as_deref().and_then(|region| space.copy(region));
        space.here.role == "member" && copy.is_none_or(|copy| copy.state != "erasing")
    }
}

impl CliClient {
    /// Asks an admin listener for the list.
    pub(crate) fn list_spaces(&self, admin: &Address) -> Result<SpaceList, CliError> {
        match self.read_spaces(admin, "/v1/spaces") {
            // A region refuses this call while it catches up, and a release without spaces lacks it.
            Err(CliError::Refused(ProblemReply { status: 404 | 503, .. })) => {
                self.reported_spaces(admin)
            }
            list => list,
        }
    }

    /// Takes the list from the region's report, which both listeners serve. It is empty without the scope `monitor`.
    pub(crate) fn reported_spaces(&self, listener: &Address) -> Result<SpaceList, CliError> {
        match self.read_spaces(listener, "/v1/region") {
            Err(CliError::Refused(ProblemReply { status: 403 | 404, .. })) => {
                Ok(SpaceList::default())
            }
            list => list,
        }
    }

    fn read_spaces(&self, address: &Address, path: &str) -> Result<SpaceList, CliError> {
        let call = RestCall::new("GET", address, RestTarget::at(path));
        let reply = self.send(call.in_space(SpaceName::default()))?;
        let SpaceList { mut spaces, .. } = reply.read()?;
        spaces.retain(|space| space.name != DEFAULT_SPACE && !space.is_dropped());
        Ok(SpaceList { region: reply.region, spaces })
    }
}

#[cfg(test)]
mod tests {
    use tombolo_bodies::spaces::CopyBody;

    use super::*;

    #[test]
    fn a_copy_is_local_until_it_is_erased() {
        let list = SpaceList { region: Some("a".to_owned()), spaces: Vec::new() };
        let is_local = |role: &str, region: &str, state: &str| {
            let copies = vec![CopyBody {
                region: region.to_owned(),
                state: state.to_owned(),
                backups: None,
            }];
            let mut space = SpaceBody { copies, ..SpaceBody::default() };
            space.here.role = role.to_owned();
            list.is_local(&space)
        };
        assert!(is_local("member", "a", "leaving"));
        assert!(!is_local("member", "a", "erasing"));
        assert!(!is_local("witness", "b", "member"));
    }
}
