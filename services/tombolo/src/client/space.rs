//! A region outside a space may answer 421 and name the members. The client then calls one of them, and stays there.
//!
//! Such a region must see no key or value, so a harmless call goes first. The client takes one step at most, never
//! from https to http, and never repeats a call that may have been applied.

use std::collections::BTreeMap;

use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;
use tombolo_replication::space::SpaceName;

use super::{Address, CliClient, ProblemReply, RestCall, RestReply, RestTarget};
use crate::cli::{ClientArgs, OutputFormat};
use crate::failure::CliError;
use crate::output::print_note;

/// Only a region that serves a space lists its tables. One that joins or leaves also answers operators.
const PROBE_PATH: &str = "/v1/tables";
/// The paths that belong to no space.
const CLUSTER_PATHS: [&str; 2] = ["/v1/spaces", "/v1/tokens"];
/// The paths below which a request can hold keys or values.
const DATA_PATHS: [&str; 8] = [
    "/couch",
    "/v1/access",
    "/v1/batch",
    "/v1/changes",
    "/v1/conflicts",
    "/v1/reads",
    "/v1/tables/",
    "/v1/transactions",
];

/// The space of a command, and the members that it has found.
#[derive(Debug, Default)]
pub(super) struct SpaceRoutes {
    chosen: Option<SpaceName>,
    /// True if standard error is for programs.
    is_quiet: bool,
    /// The address that serves a space, by the address that the user gave.
    found: Mutex<BTreeMap<(SpaceName, String), Address>>,
}

impl SpaceRoutes {
    pub(super) fn new(options: &ClientArgs) -> Self {
        let is_quiet = options.output == OutputFormat::Json;
        Self { chosen: options.space, is_quiet, found: Mutex::default() }
    }

    fn found(&self) -> MutexGuard<'_, BTreeMap<(SpaceName, String), Address>> {
        self.found.lock()
    }
}

impl CliClient {
    /// Sends a request to its space. Any status but 2xx is a failure.
    #[expect(clippy::needless_pass_by_value, reason = "callers build each call in place")]
    pub(crate) fn send(&self, call: RestCall<'_>) -> Result<RestReply, CliError> {
        self.check_exported_admin(call.address)?;
        let given = call.address.or_https_if(self.ca.is_some());
        let space = call.space.or(self.spaces.chosen).unwrap_or_default();
        if space.is_default() || call.resource.is_below(&CLUSTER_PATHS) {
            return self.exchange(&given, "", &call);
        }
        // Another thread may forget the address, so it is read only once.
        let known = self.spaces.found().get(&(space, given.to_string())).cloned();
        let mut address = known.as_ref().unwrap_or(&given).clone();
        if known.is_none() && call.resource.is_below(&DATA_PATHS) {
            let probe = RestCall::new("GET", &given, RestTarget::at(PROBE_PATH));
            match self.follow(space, &given, &mut address, &probe) {
                // The call itself gets the refusal that fits it.
                Ok(_) | Err(CliError::Refused(ProblemReply { status: 403, .. })) => {}
                Err(failure) => return Err(failure),
            }
        }
        self.follow(space, &given, &mut address, &call)
    }

    /// Calls `address`, and leaves there the last address that it has called.
    fn follow(
        &self,
        space: SpaceName,
        given: &Address,
        address: &mut Address,
        call: &RestCall<'_>,
    ) -> Result<RestReply, CliError> {
        let prefix = format!("/spaces/{space}");
        let key = (space, given.to_string());
        let mut result = self.exchange(address, &prefix, call);
        for member in members(&result, address) {
            *address = member;
            result = self.exchange(address, &prefix, call);
            if !needs_another_region(&result) {
                if !self.spaces.is_quiet && call.space.is_none() {
                    print_note(&format!("{given} is outside the space {space}; using {address}"));
                }
                break;
            }
        }
        if needs_another_region(&result) {
            self.spaces.found().remove(&key);
        } else if *address != *given || result.is_ok() && call.resource.is_below(&[PROBE_PATH]) {
            self.spaces.found().insert(key, address.clone());
        }
        result
    }
}

/// Returns true if the call has certainly not reached the space.
fn needs_another_region(result: &Result<RestReply, CliError>) -> bool {
    match result {
        Err(CliError::Refused(problem)) => problem.body().is_some_and(|body| {
            matches!(&*body.code, "outside_space" | "space_unavailable")
                && body.outcome == "not_applied"
        }),
        other => matches!(other, Err(CliError::Unreachable { .. } | CliError::Handshake { .. })),
    }
}

/// Returns the usable addresses in a refusal of `outsider`, in the order of its members.
fn members(result: &Result<RestReply, CliError>, outsider: &Address) -> Vec<Address> {
    let text = match result {
        Err(CliError::Refused(problem)) if problem.code() == Some("outside_space") => &problem.text,
        _ => return Vec::new(),
    };
    let body: Value = text.as_deref().and_then(|text| text.parse().ok()).unwrap_or_default();
    let address = |member: &Value| body["urls"][member.as_str()?].as_str()?.parse().ok();
    let addresses = body["members"].as_array().into_iter().flatten().filter_map(address);
    addresses.filter(|member: &Address| member.is_https() || !outsider.is_https()).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_refusal_leads_only_to_members_and_never_from_https_to_http() {
        let body = json!({
            "status": 421, "title": "", "detail": "", "code": "outside_space", "outcome": "not_applied",
            "members": ["b", "a", "c", "d"],
            "urls": {"a": "https://a:1", "b": "http://b:1", "c": "https://c:1/path", "x": "https://x:1"},
        });
        let refusal = Err(CliError::Refused(ProblemReply::read(421, body.to_string().into())));
        let after = |outsider: &str| -> Vec<_> {
            members(&refusal, &outsider.parse().unwrap()).iter().map(Address::to_string).collect()
        };
        assert_eq!(after("http://o:1"), ["http://b:1", "https://a:1"]);
        assert_eq!(after("https://o:1"), ["https://a:1"]);
    }
}
