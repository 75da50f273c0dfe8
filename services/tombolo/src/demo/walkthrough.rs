//! The commands with which a demo shows a failover and a space, ready to paste into a shell.

use super::plan::{DemoPlan, DemoRegion};
use crate::cli::DEFAULT_URL;
use crate::output::quoted;

/// The text, or `None` if the demo has too few regions for a majority to survive the loss of one.
pub(super) fn text(regions: &[DemoRegion], pids: &[Option<u32>]) -> Option<String> {
    let ([survivor, home, _, ..], [_, Some(pid), ..]) = (regions, pids) else { return None };
    let program = program();
    let url = url_option(survivor);
    let survivor = survivor.name;
    let home = home.name;
    Some(format!(
        "try a failover in another terminal: create a table, kill its home region, then move the home\n  \
         {program} tables define orders --type register --home {home} --acks async{url}\n  \
         kill -9 {pid}\n  \
         {program} failover orders --to {survivor} --unplanned{url}"
    ))
}

/// The text for the demo's space, if it has one.
pub(super) fn of_space(plan: &DemoPlan) -> Option<String> {
    let space = plan.space.as_ref()?;
    let is_member = |region: &&DemoRegion| space.regions.contains(&region.name);
    let member = plan.regions.iter().find(is_member)?;
    let entry = plan.regions.iter().find(|region| !is_member(region)).unwrap_or(member);
    let program = program();
    let name = space.name;
    let url = url_option(entry);
    Some(format!(
        "try the space {name}: write through {}, then see which regions hold the data\n  \
         {program} tables define customers --type register --space {name}{url}\n  \
         {program} put customers anna '{{\"city\":\"Berlin\"}}' --space {name}{url}\n  \
         {program} spaces{url}\n\
         the console shows them at {}/console/spaces, and Redis clients reach the space at {}",
        entry.name,
        plan.url(entry.admin),
        space.redis(member)?
    ))
}

/// Returns the shell word by which this program was started. It may not be on the `PATH`.
pub(super) fn program() -> String {
    quoted(std::env::args_os().next().unwrap_or_else(|| "tombolo".into()))
}

/// Without a scheme, the commands also work in a secure demo.
pub(super) fn url_option(region: &DemoRegion) -> String {
    let url = region.api.to_string();
    if url == DEFAULT_URL { String::new() } else { format!(" --url {url}") }
}
