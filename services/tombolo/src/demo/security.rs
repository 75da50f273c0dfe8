//! A secure demo has an authority of its own, a certificate for each region, and one token for everything.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use tombolo_region::NewToken;
use tombolo_replication::access::{Grants, RequestLimits};
use tombolo_settings::Settings;
use tombolo_settings::{TlsMode, TlsSettings};
use tombolo_storage::token_file;
use tombolo_tls::{Authority, Validity};

use super::plan::DemoPlan;
use crate::profile::Profile;

/// The directory of the certificates, beside the regions' data directories.
const CERTS: &str = "certs";

/// The credentials that a client of the demo needs. It has no `Debug`, because it holds a secret.
pub(super) struct DemoCredentials {
    pub(super) ca_file: PathBuf,
    pub(super) token: String,
}

impl DemoCredentials {
    /// Writes the profile of the demo into its directory.
    pub(super) fn write_profile(&self, plan: &DemoPlan) -> anyhow::Result<()> {
        let folder = plan.data_dir();
        let urls = plan.regions.iter().map(|region| (region.name, plan.url(region.api))).collect();
        let profile = Profile { urls, ca_file: &self.ca_file, token: &self.token, folder };
        profile.write(folder).with_context(|| format!("cannot write to {}", folder.display()))
    }
}

/// Returns the certificate of the authority of the demo in `folder`.
pub(super) fn ca_file(folder: &Path) -> PathBuf {
    Authority::files(&folder.join(CERTS)).certificate
}

/// Turns TLS and tokens on in `regions`, whose data directories must exist in `folder`.
///
/// The authority stays from one start to the next, and so do earlier tokens. Certificates are issued anew.
pub(super) fn secure(
    folder: &Path,
    regions: &mut [Settings],
) -> anyhow::Result<Option<DemoCredentials>> {
    let Some(first) = regions.first() else { return Ok(None) };
    let directory = folder.join(CERTS);
    let ca_file = ca_file(folder);
    let authority = if ca_file.exists() {
        Authority::open(&directory)?
    } else {
        Authority::create(&directory, &first.cluster.id, Validity::days(3_650))?
    };
    let token = require_tokens(regions)?;
    for settings in regions {
        let files = authority.issue(settings.region.name, &[], Validity::days(365))?;
        settings.tls = TlsSettings {
            replication: TlsMode::Required,
            api: TlsMode::Required,
            admin: TlsMode::Required,
            ca_file: Some(ca_file.clone()),
            cert_file: Some(files.certificate),
            key_file: Some(files.key),
            ..TlsSettings::default()
        };
    }
    Ok(Some(DemoCredentials { ca_file, token }))
}

/// Turns tokens on in `regions`, whose data directories must exist. Returns one that may do everything.
pub(super) fn require_tokens(regions: &mut [Settings]) -> anyhow::Result<String> {
    let issuer = regions.first().context("a token needs a region")?.region.name;
    let new = NewToken {
        name: "demo".to_owned(),
        grants: Grants::ALL,
        limits: RequestLimits::default(),
        lifetime: None,
    };
    let (secret, token) = new.issue(issuer)?;
    for settings in regions {
        settings.security.tokens = true;
        token_file::add_pending(&settings.region.data_dir, token.clone())?;
    }
    Ok(secret.reveal())
}
