//! The definition that created a table is read as it was read then.
//!
//! It may name a home, `regions` or numbers that no longer fit the members.

use serde::Deserialize;
use tombolo_causality::RegionId;
use tombolo_datatypes::JsonText;
use tombolo_replication::{Membership, Strategy, TableShape};

#[derive(Deserialize)]
struct Named {
    regions: Option<Vec<String>>,
}

/// Returns true if `text` gives `original` among members that the cluster may have had.
pub(crate) fn is_given_by(text: &JsonText, original: &TableShape, members: &Membership) -> bool {
    let Ok(Named { regions }) = serde_json::from_str(text.as_str()) else { return false };
    let is_named = |region: &RegionId| {
        regions.as_ref().is_none_or(|names| names.iter().any(|name| name == region.as_str()))
    };
    // A founding member has been there all along.
    let listed = members.listed().iter().filter(|it| it.since.is_none() || is_named(&it.region));
    let removed = members.removed().iter().map(|removed| removed.region).filter(is_named);
    let mut cluster: Vec<_> = listed.map(|member| member.region).chain(removed).collect();
    if let (Strategy::Quorum(quorum), None) = (original.strategy, &regions) {
        cluster.truncate(quorum.n);
    }
    super::parse(text, &cluster).is_ok_and(|shape| shape.is_like(original))
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, Incarnation, ReplicaId};
    use tombolo_replication::{MemberAddress, MemberCommand};

    use super::*;

    #[test]
    fn a_definition_still_gives_its_table_after_the_members_have_changed() {
        let [a, b, c, d] = ["a", "b", "c", "d"].map(|name| RegionId::new(name).unwrap());
        let address = || MemberAddress::new("x:1").unwrap();
        let dot = Dot::new(ReplicaId::new(a, Incarnation(1)), 1);
        let three = Membership::founding([a, b, c].map(|region| (region, address())));
        let four = three.after(MemberCommand::Add { region: d, address: address() }, dot);
        let two = three.after(MemberCommand::Remove { region: c, is_lost: false }, dot);
        let text = |rest: &str| {
            JsonText::parse(format!(r#"{{"type":"flag",{rest}}}"#).as_bytes()).unwrap()
        };
        let texts = [
            r#""regions":["a","b","c"]"#,
            r#""strategy":{"mode":"quorum"}"#,
            r#""strategy":{"mode":"quorum","n":3,"w":3,"r":1},"regions":["c","b","a"]"#,
            r#""strategy":{"mode":"leader_follower","home":"c","followers":2}"#,
        ]
        .map(text);
        for (nth, created) in texts.iter().enumerate() {
            let original = crate::request::definition::parse(created, &[a, b, c]).unwrap();
            for members in [&two, &three, &four] {
                for (other, repeated) in texts.iter().enumerate() {
                    assert_eq!(is_given_by(repeated, &original, members), nth == other);
                }
                for unfit in [r#""regions":["a"]"#, r#""regions":["a","b","c","mars"]"#] {
                    assert!(!is_given_by(&text(unfit), &original, members));
                }
            }
        }
    }
}
