//! Alarms on items: bounded counters below their floor, and functions that fail.
//!
//! Every region reports the same items, so each fault is one alarm for the whole cluster.

use std::collections::{BTreeMap, BTreeSet};

use super::{Alarm, Control, Remedy};
use crate::cluster::impact::abridge;
use crate::cluster::model::{Deficit, Deficits, ResolverFailure};
use crate::cluster::status::{ClusterStatus, Report};
use crate::context::Context;
use crate::data::key;
use crate::format;
use crate::url::with_query;

/// The deficits that an alarm names.
const NAMED: usize = 3;

pub(super) fn alarms(cx: &Context, status: &ClusterStatus) -> Vec<Alarm> {
    let regions = || status.reports.iter().filter_map(Report::current);
    // The last of equal reports wins, and this region's is the most recent.
    let deficits = regions().rev().map(|it| &it.deficits).max_by_key(|it| it.count);
    let mut failures = BTreeMap::<_, Vec<_>>::new();
    for failure in regions().flat_map(|it| &it.resolver_failures) {
        failures.entry(&failure.function).or_default().push(failure);
    }
    let deficits = deficits.filter(|it| it.count > 0).map(|it| of_deficits(cx, it));
    deficits.into_iter().chain(failures.values().map(|it| of_failures(cx, it))).collect()
}

fn of_deficits(cx: &Context, Deficits { count, items }: &Deficits) -> Alarm {
    let remedy = |Deficit { table, key, amount }: &Deficit| Remedy {
        control: Control::Review {
            label: "Open the counter".into(),
            href: key::link(table, key),
            is_allowed: cx.may_read(table, key),
        },
        command: cx
            .command(&["patch"])
            .arg(table)
            .arg(key)
            .arg(format!(r#"{{"increment":{amount}}}"#)),
    };
    let lack = |Deficit { table, key, amount }: &Deficit| {
        format!(" Key {} in {table} lacks {}.", key::shown(key), format::count(*amount))
    };
    let lacks: String = items.iter().take(NAMED).map(lack).collect();
    let counters = format::counted(*count, "bounded counter");
    Alarm {
        id: "deficits".into(),
        is_critical: true,
        title: match count {
            1 => format!("{counters} is below its floor"),
            _ => format!("{counters} are below their floors"),
        },
        why: format!(
            "Two data directories have spent one share: a region ran on a copy, or a lost \
             directory came back.{lacks}"
        ),
        effect: "More was sold than there was.".into(),
        advice: "Stop any second process of a region. Cancel or supply the surplus sales, then \
                 increment each counter by what it lacks."
            .into(),
        remedies: items.iter().take(NAMED).map(remedy).collect(),
        ..Alarm::default()
    }
}

/// The alarm for the `failures` of one function, which are not empty.
fn of_failures(cx: &Context, failures: &[&ResolverFailure]) -> Alarm {
    let ResolverFailure { table, function, version, key, error } = failures[0];
    let first = format!("Key {}: {error}", key::shown(key));
    let why = match failures.iter().map(|it| (&it.table, &it.key)).collect::<BTreeSet<_>>().len() {
        1 => first,
        items => format!("It fails for at least {items} items. {first}"),
    };
    let failing: BTreeSet<_> = failures.iter().map(|it| it.table.clone()).collect();
    let tables = abridge(&failing.iter().map(String::as_str).collect::<Vec<_>>());
    Alarm {
        id: format!("resolver-{function}"),
        failing,
        title: format!("Version {version} of the function {function} fails in {tables}"),
        why,
        effect: "These items read as siblings instead of one value. No write is lost.".into(),
        advice: "Correct the function and install it again, or write the items to replace their \
                 siblings."
            .into(),
        remedies: vec![Remedy {
            control: Control::Review {
                label: format!("Edit {function}…"),
                href: with_query("resolvers/edit", &[("name", function), ("table", table)]),
                is_allowed: cx.may_administer_cluster(),
            },
            command: cx.command(&["resolvers", "install"]).arg(function).arg("FILE"),
        }],
        ..Alarm::default()
    }
}
