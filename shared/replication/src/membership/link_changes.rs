//! A new membership determines which links a region opens and closes.

use tombolo_causality::{Dot, RegionId};

use super::{Member, Membership};

/// The links to close and open for a membership.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct LinkChanges {
    /// The peers that were removed. A region that was added again counts as a different peer.
    pub to_close: Vec<RegionId>,
    /// The members to connect to, after the other links are closed.
    pub to_open: Vec<Member>,
}

impl Membership {
    /// Compares the `links` of `own` with this list. Each link is a peer and the change that added it, if
    /// any.
    ///
    /// A removed region keeps its links, because peers may still lack its last changes, including the
    /// removal. They close the links once they apply it.
    pub fn link_changes(&self, own: RegionId, links: &[(RegionId, Option<Dot>)]) -> LinkChanges {
        if !self.contains(own) {
            return LinkChanges::default();
        }
        let stays = |(peer, since): &(RegionId, Option<Dot>)| {
            self.member(*peer).is_some_and(|member| member.since == *since)
        };
        let to_close = links.iter().filter(|link| !stays(link)).map(|(peer, _)| *peer).collect();
        let is_new = |member: &&Member| {
            member.region != own && !links.contains(&(member.region, member.since))
        };
        LinkChanges { to_close, to_open: self.members.iter().filter(is_new).cloned().collect() }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, ReplicaId};

    use super::*;
    use crate::fixtures::{add, founding, region, remove};

    #[test]
    fn links_follow_additions_and_removals() {
        let by = |seq| Dot::new(ReplicaId::new(region("a"), Incarnation(1)), seq);
        let founding = founding(&["a", "b", "c"]);
        let links = [(region("b"), None), (region("c"), None)];
        assert_eq!(founding.link_changes(region("a"), &links), LinkChanges::default());

        let without_c = founding.after(remove("c"), by(1));
        let to_close = vec![region("c")];
        let expected = LinkChanges { to_close: to_close.clone(), to_open: vec![] };
        assert_eq!(without_c.link_changes(region("a"), &links), expected);
        // A removed region lets its peers close the links.
        assert_eq!(without_c.link_changes(region("c"), &links), LinkChanges::default());

        // A region that is added again is a new peer, even to one that missed the removal.
        let again = without_c.after(add("c"), by(2));
        let to_open = vec![again.member(region("c")).unwrap().clone()];
        assert_eq!(again.link_changes(region("a"), &links), LinkChanges { to_close, to_open });
        let links = [(region("b"), None), (region("c"), Some(by(2)))];
        assert_eq!(again.link_changes(region("a"), &links), LinkChanges::default());
    }
}
