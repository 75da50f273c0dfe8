//! Clients edit a few documents and registers, some of which expire. Each index equals a filtered scan.

use std::collections::BTreeSet;

use serde_json::Value;
use tombolo_causality::CollectFew as _;
use tombolo_datatypes::{DataType, Fields, Operation, Pointer};
use tombolo_protocol::{IndexQuery, Page, ScanRange};
use tombolo_replication::request::{Guarantees, Item, ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{IndexDefinition, Quorum, Schema, Strategy};
use tombolo_resolvers::ResolverKind;

use super::{Application, json, values, write};
use crate::Random;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// The name of a table of documents.
pub(super) const PROFILES: &str = "profiles";
/// Registers with a default lifetime.
pub(super) const LOGINS: &str = "logins";

const FIELDS: &str =
    r#"{"/views":{"type":"counter"},"/tags":{"type":"set"},"/lines/*/qty":{"type":"counter"}}"#;
const INDEX: &str = "by_tag";
const KEYS: u64 = 6;

impl Application<'_> {
    pub(super) async fn define_profiles(self, random: &mut Random) -> Result<(), Violation> {
        let (Ok(fields), Ok(tags)) = (Fields::parse(FIELDS), Pointer::parse("/tags")) else {
            unreachable!("constants")
        };
        let by_tag = [(INDEX.to_owned(), IndexDefinition { fields: vec![tags] })];
        let indexed = Schema { indexes: by_tag.into(), ..Schema::default() };
        let n = self.0.plan.regions;
        let quorum = Strategy::Quorum(Quorum {
            n,
            w: 2,
            r: n - 1,
            is_ordered: true,
            preset: None,
            is_changing: false,
        });
        let documents = (DataType::Document, ResolverKind::for_type(DataType::Document)[0]);
        self.define(
            PROFILES,
            documents,
            (Strategy::MultiLeader, Schema { fields, ..indexed.clone() }),
            random,
        )
        .await?;
        let registers = (
            DataType::Register,
            random.pick([ResolverKind::LastWriteWins, ResolverKind::Siblings]),
        );
        let settings = (
            random.pick([Strategy::MultiLeader, quorum]),
            Schema { ttl_ms: Some(3_000), ..indexed },
        );
        self.define(LOGINS, registers, settings, random).await
    }

    /// Sends a batch of random edits. Some do not fit their item, and fail alone.
    pub(super) async fn edit_profiles(self, region: RegionIndex, random: &mut Random) {
        let writes: Vec<_> =
            (0..=random.below(3)).map(|_| any_edit(self.0.next_number(), random)).collect();
        self.call(region, async move |client| {
            client.batch(&writes, &WriteOptions::default()).await
        })
        .await;
    }

    /// Queries the index between two scans. If they are equal, nothing has changed or expired meanwhile.
    pub(super) async fn check_index(
        self,
        region: RegionIndex,
        random: &mut Random,
    ) -> Result<(), Violation> {
        let table = random.pick([PROFILES, LOGINS]);
        let tag = random.below(3);
        let all = ScanRange { limit: 100, is_reverse: random.one_in(2), ..ScanRange::default() };
        let index = IndexQuery {
            name: INDEX.into(),
            equal: vec![json(&tag.to_string())],
            from: None,
            to: None,
        };
        let tagged = ScanRange { index: Some(index), ..all.clone() };
        let pages = self.call(region, async move |client| {
            let before = client.scan(table, &all, Guarantees::default()).await?;
            let found = client.scan(table, &tagged, Guarantees::default()).await?;
            Ok([before, found, client.scan(table, &all, Guarantees::default()).await?])
        });
        let Some(Ok([before, found, after])) = pages.await else { return Ok(()) };
        if before != after || before.position != found.position {
            return Ok(());
        }
        let has_tag =
            |value: &Value| value["tags"].as_array().is_some_and(|it| it.contains(&tag.into()));
        let Page { mut items, .. } = before;
        items.retain(|item| values(item).iter().any(has_tag));
        if items != found.items {
            let keys = |items: &[_]| {
                items.iter().map(|it: &Item| it.id.key.clone()).collect_few::<BTreeSet<_>>()
            };
            let detail = format!(
                "{table} has the tag {tag} on {:?}, its index on {:?}",
                keys(&items),
                keys(&found.items)
            );
            return Err(Invariant::Indexed.violated(detail));
        }
        self.0.record_path(PathKind::IndexCompared);
        Ok(())
    }
}

fn any_edit(number: u64, random: &mut Random) -> ItemWrite {
    let table = random.pick([PROFILES, PROFILES, LOGINS]);
    let tag = random.below(3);
    let patch = |text: String| Operation::Patch(json(&text));
    let operation = match (table, random.below(12)) {
        (_, 0) => Operation::Delete,
        (LOGINS, _) | (_, 1..3) => {
            Operation::Put(json(&format!(r#"{{"name":{number},"tags":[{tag}]}}"#)))
        }
        (_, 3) => patch(format!(r#"{{"add":{{"/tags":[{tag}]}}}}"#)),
        (_, 4) => patch(format!(r#"{{"remove":{{"/tags":[{tag}]}}}}"#)),
        (_, 5) => patch(format!(r#"{{"increment":{{"/views":1,"/lines/{tag}/qty":2}}}}"#)),
        (_, 6) => patch(format!(
            r#"{{"unset":["{}"]}}"#,
            random.pick(["/lines", "/tags", "/address", "/views"])
        )),
        (_, 7) => patch(format!(r#"{{"merge":{{"address":{number}}}}}"#)),
        _ => patch(format!(r#"{{"merge":{{"address":{{"line{tag}":{number}}}}}}}"#)),
    };
    let lifetime = Ttl::After(1 + random.below(6_000));
    let ttl = random.pick([Ttl::Unnamed, Ttl::Unnamed, Ttl::Unnamed, Ttl::Never, lifetime]);
    ItemWrite { ttl, ..write(table, random.below(KEYS), operation) }
}
