//! A demo tells people where its console and its pages are, and gives them commands to paste into a shell.
//!
//! The suggested outage is reversible. A killed region would stay away until the demo restarts.

use super::plan::{DemoPlan, DemoRegion};
use crate::cli::DEFAULT_URL;
use crate::output::quoted;
use crate::profile::ENVIRONMENT;

/// Returns all hints. `pids` has the process of each node.
pub(super) fn text(plan: &DemoPlan, pids: &[Option<u32>]) -> String {
    let first = &plan.regions[0];
    let mut lines = vec![format!("console at {}/console", plan.url(first.admin))];
    for (title, page) in [("offline notes", "notes"), ("shared editor", "editor")] {
        let url = |region: &DemoRegion| format!("{}/demo/{page}", plan.url(region.api));
        let urls: Vec<_> = plan.regions.iter().take(2).map(url).collect();
        lines.push(format!("{title} at {}", urls.join(" and ")));
    }
    lines.push(format!("data in {}", plan.data_dir().display()));
    let files = plan.data_dir().join("*.toml");
    lines.push(format!("settings in {}; the next start keeps your edited values", files.display()));
    lines.push(format!(
        "`{} demo --tour` shows the replication strategies in 20 seconds",
        program()
    ));
    lines.push("try this in another terminal:".to_owned());
    if plan.is_secure {
        lines.push(format!("  . {}", quoted(plan.data_dir().join(ENVIRONMENT))));
    }
    lines.extend(first_commands(plan, pids));
    if has_further_nodes(plan) {
        let url = plan.url(first.api);
        lines.push(format!("try a takeover: kill the first of the nodes in {url}/v1/region"));
    }
    lines.extend(of_space(plan));
    lines.join("\n")
}

/// Returns commands that write in the first region, read in the second, and make the second hang for a while.
fn first_commands(plan: &DemoPlan, pids: &[Option<u32>]) -> Vec<String> {
    let program = program();
    let writer = &plan.regions[0];
    let reader = plan.regions.get(1).unwrap_or(writer);
    let url = url_option(writer);
    let mut commands = vec![
        (
            format!("{program} put users alice --string Lisbon{url}; sleep 1"),
            format!("in {}", writer.place.city),
        ),
        (
            format!("{program} get users alice{}", url_option(reader)),
            format!("in {}", reader.place.city),
        ),
    ];
    // Another node would take over from the one that hangs.
    if let ([_, Some(pid), ..], false) = (pids, has_further_nodes(plan)) {
        let hang = format!("kill -STOP {pid}; sleep 8; {program} status{url}");
        commands.push((hang, format!("{} hangs", reader.place.city)));
        commands.push((format!("kill -CONT {pid}"), "and catches up".to_owned()));
    }
    let width = commands.iter().map(|(command, _)| command.chars().count()).max().unwrap_or(0);
    let mut lines = vec![format!("  {program} tables define users --type register{url}")];
    lines.extend(
        commands.iter().map(|(command, remark)| format!("  {command:width$}    # {remark}")),
    );
    lines
}

fn has_further_nodes(plan: &DemoPlan) -> bool {
    plan.processes.len() > plan.regions.len()
}

/// The text for the demo's space, if it has one.
fn of_space(plan: &DemoPlan) -> Option<String> {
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
