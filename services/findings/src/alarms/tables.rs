//! An alarm for each table that has lost its name to another, and is served under an alias.

use tombolo_bodies::tables::TableBody;

use crate::check::Check;
use crate::finding::Finding;
use crate::status::ClusterStatus;

pub(super) fn alarms(status: &ClusterStatus, tables: &[TableBody]) -> Vec<Finding> {
    let alarm =
        |table: &TableBody| Some(of_alias(status, &table.name, table.original_name.as_ref()?));
    tables.iter().filter_map(alarm).collect()
}

fn of_alias(status: &ClusterStatus, alias: &str, name: &str) -> Finding {
    let problem = format!(
        "two tables were defined as {name}, because a voter was put back or a region was promoted \
         behind a cut; one of them is served as {alias}"
    );
    let command = |words: &[&str]| status.command(words).in_space(status.space()).arg(alias);
    let export = command(&["export"]).flag("--whole");
    let drop = command(&["tables", "drop"]);
    let advice = format!(
        "Copy the items that you need into {name}; `{export}` prints them. Then run `{drop}`. If \
         you drop {name} instead, {alias} takes its name. See \
         docs/concepts/data-types.md#two-tables-of-one-name."
    );
    Finding {
        id: format!("alias-{alias}"),
        title: format!("Two tables were defined as {name}"),
        effect: format!("Clients of {name} do not see the items of {alias}. No item is lost."),
        ..Finding::error(Check::Tables, problem, advice)
    }
}
