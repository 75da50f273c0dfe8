//! `tombolo health` probes the region of a settings file, for machines and images that have no curl.
//!
//! It exits with 0 or 1, as container engines expect.

use std::io::Write as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use anyhow::{Context as _, bail};
use tombolo_bodies::spaces::SpacesBody;
use tombolo_replication::space::SpaceName;
use tombolo_server::{READY, load_settings, url};
use tombolo_settings::Settings;
use ureq::Agent;

use crate::cli::HealthArgs;
use crate::client::ProblemReply;
use crate::failure::CliError;
use crate::output::LossyStdout;

pub(crate) fn run(arguments: &HealthArgs, space: Option<SpaceName>) -> anyhow::Result<()> {
    let settings = load_settings(arguments.config.as_deref())?;
    let name = settings.region.name;
    let prefix = space.map(|space| format!("/spaces/{space}")).unwrap_or_default();
    let url = admin_url(&settings) + &prefix + "/readyz";
    probe(&url, arguments).with_context(|| format!("{name} is not {READY} at {url}"))?;
    writeln!(LossyStdout, "{name} is {READY}").context("cannot write to standard output")
}

/// Returns the spaces beside `default` that the region holds.
///
/// Their names need a token, if tokens are on. Without the names, the data directory still shows that there are some.
pub(crate) fn held_spaces(arguments: &HealthArgs) -> Result<Vec<String>, CliError> {
    let settings = load_settings(arguments.config.as_deref()).map_err(CliError::Settings)?;
    if !settings.security.tokens
        && let Ok(body) = probe(&(admin_url(&settings) + "/v1/spaces"), arguments)
        && let Ok(SpacesBody { spaces }) = serde_json::from_slice(&body)
    {
        let further = spaces.into_iter().filter(|space| space.id.is_some() && !space.is_dropped());
        let held = further.filter(|space| space.here.role == "member");
        return Ok(held.map(|space| space.name).collect());
    }
    let copies = settings.region.data_dir.join(Settings::SPACES_FOLDER).read_dir();
    let has_copies = copies.is_ok_and(|mut entries| entries.next().is_some());
    Ok(Vec::from_iter(has_copies.then(|| "the region's other spaces".to_owned())))
}

fn admin_url(settings: &Settings) -> String {
    url(settings.tls.admin, dialled(settings.listen.admin))
}

/// Returns the body of a successful answer.
fn probe(url: &str, arguments: &HealthArgs) -> anyhow::Result<Vec<u8>> {
    let timeout = Duration::from_millis(arguments.timeout_ms.into());
    let config = Agent::config_builder()
        .http_status_as_error(false)
        .proxy(None)
        .max_redirects(0)
        .timeout_global(Some(timeout))
        .tls_config(tombolo_tls::probe_config());
    let mut response = Agent::from(config.build()).get(url).call()?;
    let status = response.status();
    let body = response.body_mut().read_to_vec()?;
    if !status.is_success() {
        bail!("{}", CliError::Refused(ProblemReply::read(status.as_u16(), body)));
    }
    Ok(body)
}

/// Returns the address at which this machine reaches a listener.
fn dialled(listener: SocketAddr) -> SocketAddr {
    match listener.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => (Ipv4Addr::LOCALHOST, listener.port()).into(),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => (Ipv6Addr::LOCALHOST, listener.port()).into(),
        _ => listener,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_is_dialled_on_loopback() {
        let listeners = ["0.0.0.0:1", "[::]:2", "127.0.0.3:3"];
        let addresses = listeners.map(|it| dialled(it.parse().unwrap()).to_string());
        assert_eq!(addresses, ["127.0.0.1:1", "[::1]:2", "127.0.0.3:3"]);
    }
}
