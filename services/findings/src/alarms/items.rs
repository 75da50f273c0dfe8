//! Alarms on items: bounded counters below their floor, and functions that fail.
//!
//! Every region reports the same items, so each fault is one alarm for the whole cluster.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_bodies::region::{DeficitBody, DeficitsBody};
use tombolo_bodies::resolvers::ResolverFailureBody;

use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::remedy::{Remedy, RemedyAction};
use crate::status::ClusterStatus;

/// The deficits that an alarm names.
const NAMED: usize = 3;

pub(super) fn alarms(status: &ClusterStatus) -> Vec<Finding> {
    let regions = || status.current().map(|(_, region)| region);
    // The last of equal reports wins, and this region's is the most recent.
    let deficits = regions().rev().map(|it| &it.deficits).max_by_key(|it| it.count);
    let mut failures = BTreeMap::<_, Vec<_>>::new();
    for failure in regions().flat_map(|it| &it.resolver_failures) {
        failures.entry(&failure.function).or_default().push(failure);
    }
    let deficits = deficits.filter(|it| it.count > 0).map(|it| of_deficits(status, it));
    deficits.into_iter().chain(failures.values().map(|it| of_failures(status, it))).collect()
}

fn of_deficits(status: &ClusterStatus, DeficitsBody { count, items }: &DeficitsBody) -> Finding {
    let remedy = |DeficitBody { table, key, amount }: &DeficitBody| {
        let increment = format!(r#"{{"increment":{amount}}}"#);
        Remedy::new(
            RemedyAction::Increment { table: table.clone(), key: key.clone() },
            format!("Add {} to {}", format::count(*amount), format::key(key)),
            "The counter then no longer shows the surplus sales.",
            status.command(&["patch"]).arg(table).arg(key).arg(increment),
        )
    };
    let lack = |DeficitBody { table, key, amount }: &DeficitBody| {
        format!("; key {} in {table} lacks {}", format::key(key), format::count(*amount))
    };
    let lacks: String = items.iter().take(NAMED).map(lack).collect();
    let counters = format::counted(*count as u64, "bounded counter");
    let title = match count {
        1 => format!("{counters} is below its floor"),
        _ => format!("{counters} are below their floors"),
    };
    let problem = format!(
        "{title}, because a region ran on a copy of its directory, or a lost directory came \
         back{lacks}"
    );
    Finding {
        id: "deficits".into(),
        title,
        effect: "More was sold than there was.".into(),
        remedies: items.iter().take(NAMED).map(remedy).collect(),
        ..Finding::error(
            Check::Items,
            problem,
            "Stop any second process of a region. Cancel or supply the surplus sales, then \
             increment each counter by what it lacks.",
        )
    }
}

/// The alarm for the `failures` of one function, which are not empty.
fn of_failures(status: &ClusterStatus, failures: &[&ResolverFailureBody]) -> Finding {
    let ResolverFailureBody { table, function, version, key, error, .. } = failures[0];
    let items: BTreeSet<_> = failures.iter().map(|it| (&it.table, &it.key)).collect();
    let problem = format!(
        "the function {function} fails for at least {}; key {} in {table}: {error}",
        format::counted(items.len() as u64, "item"),
        format::key(key)
    );
    let failing: BTreeSet<_> = failures.iter().map(|it| it.table.clone()).collect();
    let tables = format::abridge(&failing.iter().map(String::as_str).collect::<Vec<_>>());
    Finding {
        id: format!("resolver-{function}"),
        failing,
        title: format!("Version {version} of the function {function} fails in {tables}"),
        effect: "These items read as siblings instead of one value. No write is lost.".into(),
        remedies: vec![Remedy::new(
            RemedyAction::Install { function: function.clone(), table: table.clone() },
            format!("Correct {function}"),
            "The new version applies to every table that uses the function.",
            status.command(&["resolvers", "install"]).arg(function).arg("FILE"),
        )],
        ..Finding::warning(
            Check::Items,
            problem,
            "Write the items to replace their siblings, or correct the function and install it again.",
        )
    }
}
