//! Starts regions that require tokens, with or without TLS. The binary's own commands make the credentials.

use std::net::TcpListener;
use std::process::Command;

use anyhow::{Context as _, ensure};
use serde_json::json;
use tombolo_harness::settings::cluster_settings;
use tombolo_harness::{ProcessSession, free_address, loopback};
use tombolo_settings::{Settings, TlsMode, TlsSettings};

use super::{BenchCluster, BenchRegion, EmulatedWan, NetworkOptions};
use crate::http::{self, ClientCredentials};
use crate::run::BenchSite;

impl BenchCluster {
    /// Starts regions with TLS and tokens. Creates no table, and also returns the credentials of an application.
    pub(crate) async fn start_secure(
        site: &BenchSite,
        names: &[&str],
        adjust: impl Fn(&mut Settings),
    ) -> anyhow::Result<(Self, ClientCredentials)> {
        let prepare = |all: &mut [Settings]| {
            all.iter_mut().for_each(adjust);
            Ok(())
        };
        let (cluster, credentials, ()) = Self::start_secure_with(site, names, prepare).await?;
        Ok((cluster, credentials))
    }

    /// Does the same, with the real latencies between the places in `names`.
    pub(crate) async fn start_secure_apart(
        site: &BenchSite,
        names: &[&str],
    ) -> anyhow::Result<(Self, ClientCredentials, EmulatedWan)> {
        let prepare = |all: &mut [Settings]| EmulatedWan::between(all, NetworkOptions::default());
        Self::start_secure_with(site, names, prepare).await
    }

    async fn start_secure_with<T>(
        site: &BenchSite,
        names: &[&str],
        prepare: impl FnOnce(&mut [Settings]) -> anyhow::Result<T>,
    ) -> anyhow::Result<(Self, ClientCredentials, T)> {
        let site = &site.nested()?;
        let tombolo = |arguments: &[&str]| output_of(site, arguments);
        tombolo(&["certs", "init"])?;
        let file = |name: &str| site.folder().join("certs").join(name);
        let anonymous = ClientCredentials::trusting(&file("ca.pem"));
        let mut all = cluster_settings(names, site.folder(), free_address);
        for (name, settings) in names.iter().zip(&mut all) {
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
        }
        let prepared = prepare(&mut all)?;
        let start = |settings| BenchRegion::start(site, settings, ProcessSession::Shared);
        let regions = all.into_iter().map(start).collect::<anyhow::Result<Vec<_>>>()?;
        let admin = regions.first().context("the cluster has no regions")?.admin;
        let (cluster, token) = Self::sign_in(site, regions, &anonymous).await?;
        let operator = anonymous.with_token(&token);
        // Without `read`, answers would lack the value, and be cheaper than those without a token.
        let new = json!({ "name": "load", "scopes": ["read", "write"] }).to_string();
        let created = http::call_as(&operator, admin, "POST", "/v1/tokens", Some(&new)).await?;
        let token = created["token"].as_str().context("the response has no token")?;
        Ok((cluster, anonymous.with_token(token), prepared))
    }

    /// Starts regions that require tokens, in plain text. Creates no table, and returns a token that may do everything.
    ///
    /// The regions listen on the ports after `base_port`, so that no connection takes the port of one that is down.
    pub(crate) async fn start_with_tokens(
        site: &BenchSite,
        names: &[&str],
        base_port: u16,
        adjust: impl Fn(&mut Settings),
    ) -> anyhow::Result<(Self, String)> {
        for port in (base_port + 1..).take(3 * names.len()) {
            TcpListener::bind(loopback(port))
                .with_context(|| format!("cannot listen on port {port}"))?;
        }
        let mut port = base_port;
        let all = cluster_settings(names, site.folder(), || {
            port += 1;
            loopback(port)
        });
        let mut regions = Vec::new();
        for mut settings in all {
            settings.security.tokens = true;
            adjust(&mut settings);
            regions.push(BenchRegion::start(site, settings, ProcessSession::Shared)?);
        }
        Self::sign_in(site, regions, &ClientCredentials::default()).await
    }

    /// Waits until the regions are linked and know an operator's token, which it returns.
    async fn sign_in(
        site: &BenchSite,
        mut regions: Vec<BenchRegion>,
        anonymous: &ClientCredentials,
    ) -> anyhow::Result<(Self, String)> {
        for region in &mut regions {
            region.credentials = anonymous.clone();
            region.wait_ready().await?;
        }
        let first = regions.first().context("the cluster has no regions")?;
        let config = format!("{}.toml", first.name());
        let token = output_of(site, &["tokens", "recover", "--config", &config])?;
        let operator = anonymous.with_token(token.trim());
        for region in &mut regions {
            region.credentials = operator.clone();
            // The token takes a moment to reach the other regions.
            let api = region.api;
            let probe = async || http::call_as(&operator, api, "GET", "/v1/region", None).await;
            region.process.wait_answer(async || probe().await.map(drop)).await?;
        }
        let cluster = Self { regions };
        cluster.wait_linked().await?;
        Ok((cluster, token.trim().to_owned()))
    }
}

/// Runs a command of the binary in its folder, without settings from the environment.
fn output_of(site: &BenchSite, arguments: &[&str]) -> anyhow::Result<String> {
    let mut command = Command::new(&site.binary.path);
    let output = command.args(arguments).current_dir(site.folder()).env_clear().output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`tombolo {}` failed: {errors}", arguments.join(" "));
    Ok(String::from_utf8(output.stdout)?)
}
