//! A plan holds what the regions of a new cluster share, and renders each one's settings.

use std::io;
use std::time::UNIX_EPOCH;

use serde_json::json;
use tombolo_replication::access::{Secret, TokenId};
use tombolo_settings::{Backup, CONFIG_DIR, FirstToken, Listener};

use super::{Placement, backups};
use crate::cli::Init;

/// A new cluster. It has no `Debug`, because it holds secrets.
pub(super) struct ClusterPlan<'a> {
    pub(super) arguments: &'a Init,
    /// The regions, and then the witnesses.
    pub(super) placed: Vec<Placement>,
    pub(super) token: Secret,
    first_token: FirstToken,
    session_secret: String,
}

impl<'a> ClusterPlan<'a> {
    /// Draws the secrets. `placed` has at least one region.
    pub(super) fn new(arguments: &'a Init, placed: Vec<Placement>) -> io::Result<Self> {
        let mut bits = [0; 32];
        getrandom::fill(&mut bits)?;
        let token = Secret::new(TokenId(getrandom::u64()?), bits);
        let now_ms = UNIX_EPOCH.elapsed().map_err(io::Error::other)?.as_secs() * 1_000;
        let first_token = FirstToken::new(&token, now_ms, placed[0].name);
        let session_secret = format!("{:016x}{:016x}", getrandom::u64()?, getrandom::u64()?);
        Ok(Self { arguments, placed, token, first_token, session_secret })
    }

    /// Renders the settings of `own`, whose certificate and key are named `stem`.
    pub(super) fn settings(&self, own: &Placement, stem: &str) -> String {
        let Self { arguments: Init { cluster, data_dir, .. }, session_secret, .. } = self;
        let (regions, witnesses) = self.placed.split_at(self.arguments.regions.len());
        let has_data = regions.contains(own);
        let regions = member_list(regions);
        let witnesses = member_list(witnesses);
        let [api, admin, replication, redis, sentinel] =
            Listener::ALL.map(|it| own.listen_address(it));
        let redis = if has_data && self.arguments.redis {
            format!(
                "# Redis clients need TLS, and a token as their password.\nredis = \"{redis}\"\n"
            )
        } else {
            String::new()
        };
        let sentinel = if has_data && self.arguments.sentinel {
            format!("sentinel = \"{sentinel}\"\n")
        } else {
            String::new()
        };
        let backup = backups::settings(self.arguments, &Backup::default());
        let backup = if has_data && !backup.is_empty() {
            format!("\n[backup]\n{backup}")
        } else {
            String::new()
        };
        // JSON's strings and arrays are TOML too.
        let data_dir = json!(data_dir.clone().unwrap_or(format!("{CONFIG_DIR}/data")));
        let hosts = json!(own.has_host_name().then_some(&own.host).as_slice());
        let name = own.name;
        let first_token = self.first_token.text();
        format!(
            r#"# The settings of {name}. {CONFIG_DIR} is the folder of this file.
# `tombolo settings` lists all settings of a running region.

[region]
name = "{name}"
data_dir = {data_dir}

# This section is the same in all regions.
[cluster]
id = "{cluster}"
regions = "{regions}"
witnesses = "{witnesses}"
session_secret = "{session_secret}"

# Open the first port to applications, the second to operators, and the third to the other regions.
[listen]
api = "{api}"
admin = "{admin}"
replication = "{replication}"
{redis}{sentinel}
[admin]
# The host names by which operators call this region. IP addresses need no entry.
hosts_allowed = {hosts}

[security]
required = true
tokens = true
# Delete this line once the cluster runs. The token stays valid until you revoke it.
first_token_hash = "{first_token}"

[tls]
api = "required"
admin = "required"
replication = "required"
ca_file = "{CONFIG_DIR}/ca.pem"
cert_file = "{CONFIG_DIR}/{stem}.pem"
key_file = "{CONFIG_DIR}/{stem}.key"
{backup}"#
        )
    }
}

pub(super) fn member_list(members: &[Placement]) -> String {
    let member = |it: &Placement| format!("{}={}", it.name, it.address(Listener::Replication));
    members.iter().map(member).collect::<Vec<_>>().join(",")
}
