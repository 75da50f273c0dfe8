//! Tests TLS between real processes: its rollout, rotations, refusals and upkeep.

mod certs;
mod collector;
mod guards;
mod rollout;
mod stranger;
mod traffic;
mod upkeep;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use tempfile::TempDir;
use tombolo_causality::RegionId;
use tombolo_settings::Settings;
use tombolo_settings::TlsMode;
use tombolo_tls::{Authority, IssuedFiles, Validity};

use crate::support::{Distance, LocalCluster, LocalRegion, NAMES, eventually};

const CLUSTER: &str = "tombolo";
const PLAIN_CONNECTIONS: &str = "tombolo_plain_peer_connections";
const RELOADED: &str = "reloaded the TLS settings and certificates";

/// An authority in a directory of its own.
struct Issuer {
    authority: Authority,
    directory: TempDir,
}

impl Issuer {
    fn new(cluster: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let cluster = cluster.parse().unwrap();
        let authority = Authority::create(directory.path(), &cluster, Validity::days(100));
        Self { authority: authority.unwrap(), directory }
    }

    fn ca(&self) -> PathBuf {
        Authority::files(self.directory.path()).certificate
    }

    /// Issues a certificate for 30 days. It replaces the region's earlier one.
    fn issue(&self, region: &str) -> IssuedFiles {
        self.issue_for(region, Validity::days(30))
    }

    /// Issues a certificate that ended an hour ago.
    fn issue_expired(&self, region: &str) -> IssuedFiles {
        let until = SystemTime::now() - Duration::from_hours(1);
        self.issue_for(region, Validity { until, ..Validity::days(1) })
    }

    fn issue_for(&self, region: &str, validity: Validity) -> IssuedFiles {
        self.authority.issue(RegionId::new(region).unwrap(), &[], validity).unwrap()
    }

    /// Gives a region a new certificate, and its own copy of the authority's.
    fn equip(&self, settings: &mut Settings) {
        let ca = ca_file(&settings.region.data_dir);
        trust(&ca, &[self]);
        settings.tls.ca_file = Some(ca);
        show(settings, self.issue(settings.region.name.as_str()));
    }
}

/// The file of the authorities that the region with this directory trusts.
fn ca_file(data_dir: &Path) -> PathBuf {
    data_dir.with_extension("authorities")
}

/// Replaces `file` atomically with the certificates of `issuers`.
fn trust(file: &Path, issuers: &[&Issuer]) {
    let bundle = issuers.iter().map(|issuer| fs::read_to_string(issuer.ca()).unwrap());
    let next = file.with_extension("next");
    fs::write(&next, bundle.collect::<String>()).unwrap();
    fs::rename(next, file).unwrap();
}

fn show(settings: &mut Settings, IssuedFiles { certificate, key }: IssuedFiles) {
    (settings.tls.cert_file, settings.tls.key_file) = (Some(certificate), Some(key));
}

fn set_modes(settings: &mut Settings, mode: TlsMode) {
    (settings.tls.replication, settings.tls.api, settings.tls.admin) = (mode, mode, mode);
}

/// Prepares three regions that require TLS on all listeners.
fn unstarted(issuer: &Issuer, change: &dyn Fn(&mut Settings)) -> LocalCluster {
    let mut cluster = LocalCluster::unstarted(Distance::None, &|settings| {
        issuer.equip(settings);
        set_modes(settings, TlsMode::Required);
        change(settings);
    });
    for name in NAMES {
        cluster.at_mut(name).credentials.ca = Some(issuer.ca());
    }
    cluster
}

/// Keeps a burst of handshakes on a busy machine from looking like an outage.
fn be_patient(settings: &mut Settings) {
    settings.replication.silence_max = Duration::from_secs(3);
}

/// Starts three regions that require TLS, and waits for their links and a leader.
fn start(issuer: &Issuer) -> LocalCluster {
    let mut cluster = unstarted(issuer, &be_patient);
    cluster.start_together(&NAMES);
    settle(&cluster);
    cluster
}

/// Waits until any one region may stop.
fn settle(cluster: &LocalCluster) {
    cluster.wait_connected();
    for region in cluster.all() {
        crate::agreement::wait_for_voters(region, &NAMES);
        region.wait_caught_up();
    }
}

/// Runs `cause`, and waits until `region` has logged `line` once more.
#[track_caller]
fn logs(region: &LocalRegion, line: &str, cause: impl FnOnce()) {
    let count = || region.log().matches(line).count();
    let before = count();
    cause();
    eventually(&format!("{} logs {line:?}", region.name), || count() > before);
}

fn refusals(region: &LocalRegion, listener: &str, reason: &str) -> f64 {
    let labels = format!("listener=\"{listener}\",reason=\"{reason}\"");
    region.metric(&format!("tombolo_tls_refusals_total{{{labels}}}"))
}

/// Returns the days until one of a region's certificates ends, to the nearest day.
fn days_left(region: &LocalRegion, certificate: &str) -> String {
    let series = format!("tombolo_certificate_expiry_days{{certificate=\"{certificate}\"}}");
    format!("{:.0}", region.metric(&series))
}
