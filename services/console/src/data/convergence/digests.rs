//! The digests of all regions. Two digests are compared only if their version vectors are equal.

use std::collections::BTreeMap;
use std::time::Duration;

use askama::Template;
use futures_util::future::join_all;
use tombolo_bodies::convergence::DigestBody;
use tombolo_bodies::region::RegionBody;

use crate::backend::AdminCall;
use crate::context::Context;
use crate::data::paging::with_filled;
use crate::error::Error;
use crate::format;
use crate::view::{PageResult, Rendered};

const DIGEST_TIMEOUT: Duration = Duration::from_secs(100);
/// After more changes than this, digests wait until the operator asks for them.
const CHEAP_CHANGES: u64 = 100_000;

struct DigestRow {
    region: String,
    answer: Result<DigestBody, Error>,
}

#[derive(Template)]
#[template(path = "data/digests.html")]
struct Digests {
    rows: Vec<DigestRow>,
}

impl Digests {
    fn answers(&self) -> impl Iterator<Item = &DigestBody> {
        self.rows.iter().flat_map(|row| &row.answer)
    }

    /// The digests at the vector of `own`, itself included.
    fn comparable<'a>(&'a self, own: &'a DigestBody) -> impl Iterator<Item = &'a DigestBody> {
        self.answers().filter(|other| other.version_vector == own.version_vector)
    }

    fn differs(&self, own: &DigestBody) -> bool {
        self.comparable(own).any(|other| other.digest != own.digest)
    }

    /// The state of the whole cluster, its tone and its words.
    fn summary(&self) -> (&'static str, &'static str, &'static str) {
        if self.answers().any(|own| self.differs(own)) {
            (
                "different",
                "bad",
                "Regions with the same changes hold different data. Use “Verify now” to repair it.",
            )
        } else if self.answers().any(|own| self.comparable(own).count() == self.rows.len()) {
            ("equal", "ok", "All regions have applied the same changes and hold the same data.")
        } else if self.answers().count() < self.rows.len() {
            ("undecided", "warn", "Not every region answered, so the comparison is incomplete.")
        } else {
            (
                "undecided",
                "",
                "Some changes have not reached every region. Compare again, or verify.",
            )
        }
    }

    /// The tone and the text of one region's badge.
    fn verdict(&self, own: &DigestBody) -> (&'static str, &'static str) {
        if self.differs(own) {
            ("bad", "Different")
        } else if self.comparable(own).count() > 1 {
            ("ok", "Equal")
        } else {
            ("idle", "Not comparable")
        }
    }

    /// The changes that another region has applied and `own` has not, in words.
    fn backlog(&self, own: &DigestBody) -> String {
        let mut gaps = BTreeMap::new();
        for (replica, sequence) in self.answers().flat_map(|other| &other.version_vector) {
            let applied = own.version_vector.get(replica).copied().unwrap_or(0);
            let gap = gaps.entry(replica).or_insert(0);
            *gap = sequence.saturating_sub(applied).max(*gap);
        }
        match gaps.into_values().fold(0, u64::saturating_add) {
            0 => "latest".to_owned(),
            count => format::counted(count, "change") + " behind",
        }
    }
}

/// Returns true if few changes were applied. Their number, unlike that of items, is known at once.
pub(super) async fn are_cheap(cx: &Context) -> Result<bool, Error> {
    let RegionBody { version_vector, .. } = cx.get("/v1/region").await?;
    Ok(version_vector.into_values().fold(0, u64::saturating_add) <= CHEAP_CHANGES)
}

/// Asks all regions at once. Each walks its data.
pub(in crate::data) async fn compare(cx: &Context) -> PageResult {
    let target = &with_filled("/v1/digests", &[("table", cx.param("table").unwrap_or_default())]);
    let asked = cx.members().await?.into_iter().map(|region| async move {
        let call = AdminCall::get(target).timeout(DIGEST_TIMEOUT);
        let call = if region == cx.region() { call } else { call.at(&region) };
        DigestRow { region, answer: cx.send(call).await.and_then(|reply| reply.json()) }
    });
    Rendered::fragment(&Digests { rows: join_all(asked).await })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digests(answers: [(u64, &str); 3]) -> Digests {
        let row = |(sequence, hash): (u64, &str)| {
            let version_vector = [("a".to_owned(), sequence)].into();
            let digest =
                DigestBody { version_vector, digest: hash.into(), items: 0, exceptions: vec![] };
            DigestRow { region: String::new(), answer: Ok(digest) }
        };
        Digests { rows: answers.map(row).into() }
    }

    #[test]
    fn digests_are_equal_or_different_only_at_equal_vectors() {
        for (answers, expected) in [
            ([(1, "x"), (1, "x"), (1, "x")], "equal"),
            ([(1, "x"), (1, "x"), (2, "x")], "undecided"),
            ([(1, "x"), (2, "y"), (3, "z")], "undecided"),
            ([(1, "x"), (2, "y"), (2, "z")], "different"),
        ] {
            assert_eq!(digests(answers).summary().0, expected, "{answers:?}");
        }
    }

    #[test]
    fn a_silent_region_leaves_the_cluster_undecided() {
        let mut digests = digests([(1, "x"); 3]);
        digests.rows[2].answer = Err(Error::Unreachable("down".to_owned()));
        assert_eq!(digests.summary().0, "undecided");
    }

    #[test]
    fn a_missing_change_counts_once() {
        let digests = digests([(1, "x"), (4, "y"), (3, "z")]);
        let backlogs: Vec<_> = digests.answers().map(|own| digests.backlog(own)).collect();
        assert_eq!(backlogs, ["3 changes behind", "latest", "1 change behind"]);
    }
}
