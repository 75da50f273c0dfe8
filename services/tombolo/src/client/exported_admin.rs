//! An exported `TOMBOLO_ADMIN_URL` must not lead a command away from the region of a typed `--url`.
//!
//! A shell may hold the admin address of us-east while its user types `links pause b --url EU-WEST`. So before its
//! first call to that address, the client asks both listeners for their region, and goes on only if it is the same.
//!
//! A command that calls only the API asks nothing. Nor does one with a typed `--admin-url`, which no variable overrides.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde::Deserialize;
use tombolo_replication::space::SpaceName;

use super::{Address, CliClient, RestCall, RestReply, RestTarget};
use crate::cli::ClientArgs;
use crate::failure::CliError;
use crate::output::plain;

/// A region answers these calls without its peers, so a long silence means that it hangs.
const TIMEOUT: Duration = Duration::from_secs(15);
const ADVICE: &str = "Pass --admin-url, or unset TOMBOLO_ADMIN_URL to use the port after --url.";

/// An admin address from the environment, and the typed address that it must agree with.
#[derive(Debug)]
pub(super) struct ExportedAdmin {
    admin: Address,
    typed: Address,
    is_confirmed: AtomicBool,
}

impl ExportedAdmin {
    /// Returns `None` if the options leave no doubt about the region.
    pub(super) fn of(options: &ClientArgs) -> Option<Self> {
        let admin = options.admin().or_https_if(options.ca.is_some());
        let typed = options.url.or_https_if(options.ca.is_some());
        let is_in_doubt = options.has_mixed_addresses && admin != typed.next_port();
        is_in_doubt.then(|| Self { admin, typed, is_confirmed: AtomicBool::new(false) })
    }
}

/// The part of a region's report that tells it from a region of the same name in another cluster.
#[derive(Deserialize)]
struct RegionReport {
    incarnation: String,
}

impl CliClient {
    /// Fails if `address` is the exported one, unless it belongs to the typed region.
    pub(crate) fn check_exported_admin(&self, address: &Address) -> Result<(), CliError> {
        let Some(ExportedAdmin { admin, typed, is_confirmed }) = &self.exported_admin else {
            return Ok(());
        };
        if address.or_https_if(self.ca.is_some()) != *admin || is_confirmed.load(Ordering::Relaxed)
        {
            return Ok(());
        }
        self.compare_regions(typed, admin).map_err(|failure| CliError::Advised {
            failure: Box::new(failure),
            advice: ADVICE.to_owned(),
        })?;
        is_confirmed.store(true, Ordering::Relaxed);
        Ok(())
    }

    fn compare_regions(&self, typed: &Address, admin: &Address) -> Result<(), CliError> {
        let meant = self.region_name(typed)?;
        let found = self.region_name(admin)?;
        let found = if found != meant {
            found
        } else if self.have_different_incarnations(typed, admin) {
            format!("another {found}")
        } else {
            return Ok(());
        };
        let detail = format!(
            "--url {typed} is {meant}, but TOMBOLO_ADMIN_URL {admin} is {found}, so nothing was done"
        );
        Err(CliError::Usage { detail })
    }

    /// The call needs no token, and works while the region starts.
    fn region_name(&self, listener: &Address) -> Result<String, CliError> {
        let reply = self.ask(listener, "/livez")?;
        let name = reply.region.as_deref().map(plain);
        name.ok_or_else(|| reply.invalid("it names no region".to_owned()))
    }

    /// Returns false if either report is missing, as it is for a token with few scopes. The names then decide.
    fn have_different_incarnations(&self, one: &Address, other: &Address) -> bool {
        let read = |listener| self.ask(listener, "/v1/region").ok()?.read::<RegionReport>().ok();
        read(one).zip(read(other)).is_some_and(|(one, other)| one.incarnation != other.incarnation)
    }

    fn ask(&self, listener: &Address, path: &str) -> Result<RestReply, CliError> {
        let call = RestCall::new("GET", listener, RestTarget::at(path));
        let call = RestCall { timeout: Some(TIMEOUT), ..call.in_space(SpaceName::default()) };
        self.exchange(listener, "", &call)
    }
}
