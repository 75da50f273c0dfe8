//! The three commands with which a demo shows a failover, ready to paste into a shell.

use super::plan::DemoRegion;
use crate::cli::DEFAULT_URL;
use crate::output::quoted;

/// The text, or `None` if the demo has too few regions for a majority to survive the loss of one.
pub(super) fn text(regions: &[DemoRegion], pids: &[Option<u32>]) -> Option<String> {
    let ([survivor, home, _, ..], [_, Some(pid), ..]) = (regions, pids) else { return None };
    let program = quoted(std::env::args_os().next()?.to_str()?);
    // Without a scheme, the commands also work in a secure demo.
    let url = survivor.api.to_string();
    let url = if url == DEFAULT_URL { String::new() } else { format!(" --url {url}") };
    let survivor = survivor.name;
    let home = home.name;
    Some(format!(
        "try a failover in another terminal: create a table, kill its home region, then move the home\n  \
         {program} tables define orders --type register --home {home} --acks async{url}\n  \
         kill -9 {pid}\n  \
         {program} failover orders --to {survivor} --unplanned{url}"
    ))
}
