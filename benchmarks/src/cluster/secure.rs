//! Starts regions that require TLS on all listeners, and tokens. The binary's own commands make the credentials.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};
use serde_json::json;
use tombolo_topology::settings::{TlsMode, TlsSettings};

use super::{BenchCluster, BenchRegion, hold_addresses, settings_of};
use crate::binary::Binary;
use crate::http::{self, ClientCredentials};
use crate::load;
use crate::tether::ProcessSession;

impl BenchCluster {
    /// Does what [`Self::start`] does, with TLS and tokens. Also returns the credentials of an application.
    pub(crate) async fn start_secure(
        binary: &Binary,
        folder: &Path,
        names: &[&str],
    ) -> anyhow::Result<(Self, ClientCredentials)> {
        let tombolo = |arguments: &[&str]| output_of(binary, folder, arguments);
        tombolo(&["certs", "init"])?;
        let file = |name: &str| folder.join("certs").join(name);
        let anonymous = ClientCredentials::trusting(&file("ca.pem"))?;
        let (all, mut regions) =
            (settings_of(names, folder, &hold_addresses(3 * names.len())?)?, Vec::new());
        for (name, mut settings) in names.iter().zip(all) {
            tombolo(&["certs", "issue", name])?;
            settings.security.tokens = true;
            settings.tls = TlsSettings {
                replication: TlsMode::Required,
                api: TlsMode::Required,
                admin: TlsMode::Required,
                ca_file: Some(file("ca.pem")),
                cert_file: Some(file(&format!("{name}.pem"))),
                key_file: Some(file(&format!("{name}.key"))),
                ..TlsSettings::default()
            };
            regions.push(BenchRegion::start(binary, folder, settings, ProcessSession::Shared)?);
        }
        for region in &mut regions {
            region.credentials = anonymous.clone();
            region.wait_ready().await?;
        }
        let first = regions.first().context("the cluster has no regions")?;
        let (admin, config) = (first.admin, format!("{}.toml", first.name()));
        let operator =
            anonymous.with_token(tombolo(&["tokens", "recover", "--config", &config])?.trim());
        for region in &mut regions {
            region.credentials = operator.clone();
            // The token takes a moment to reach the other regions.
            let api = region.api;
            let probe = async || http::call_as(&operator, api, "GET", "/v1/region", None).await;
            region.process.wait_answer(async || probe().await.map(drop)).await?;
        }
        let cluster = Self { regions };
        cluster.wait_linked().await?;
        cluster.define(load::TABLE_PATH, "register").await?;
        // Without `read`, answers would lack the value, and be cheaper than those without a token.
        let new = json!({ "name": "load", "scopes": ["read", "write"] }).to_string();
        let created = http::call_as(&operator, admin, "POST", "/v1/tokens", Some(&new)).await?;
        let token = created["token"].as_str().context("the response has no token")?;
        Ok((cluster, anonymous.with_token(token)))
    }
}

/// Runs a command of the binary in `folder`, without settings from the environment.
fn output_of(binary: &Binary, folder: &Path, arguments: &[&str]) -> anyhow::Result<String> {
    let output =
        Command::new(&binary.path).args(arguments).current_dir(folder).env_clear().output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`tombolo {}` failed: {errors}", arguments.join(" "));
    Ok(String::from_utf8(output.stdout)?)
}
