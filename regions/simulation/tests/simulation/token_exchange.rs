//! Tokens and revocations reach every region, and a revoked token stays refused.
//!
//! Each seed runs two to four regions whose clocks differ by days. Clients create and revoke tokens, some of
//! which expire. Messages are lost, doubled and reordered, links are cut, and regions restart or are restored
//! from a backup. Planted bugs prove that the checks can fail. `TOMBOLO_SEED` runs the world of one seed.

mod region;
mod world;

use std::collections::BTreeSet;

use tombolo_replication::access::{TokenId, TokenSet};

use self::world::TokenWorld;

const SEEDS: u64 = 100;
const STEPS: usize = 600;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TokenBug {
    RevocationNotPulled,
    BackupNotMarked,
    OutdatedPeerBelieved,
    PageSkipped,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TokenInvariant {
    /// A region that has heard a revocation refuses the token. Only a restart forgets one that is not stored.
    HeardRevocationHolds,
    /// A restored region honours nothing before it has copied a peer's tokens.
    RestoredRegionWaits,
    /// A restore brings back no token whose revocation was on all disks, unless all regions are restored.
    SettledRevocationHolds,
    /// After healing all regions agree, and every acknowledged token and revocation holds.
    Convergence,
}

#[derive(Debug, PartialEq, Eq)]
struct TokenViolation {
    invariant: TokenInvariant,
    region: usize,
    token: TokenId,
}

impl TokenWorld {
    fn run(&mut self) -> Result<(), TokenViolation> {
        // A few worlds need three pages.
        let count = if self.random.one_in(25) { 2 * TokenSet::PAGE_RECORDS_MAX + 1 } else { 3 };
        self.create(0, count);
        for _ in 0..STEPS {
            self.step()?;
        }
        self.heal()?;
        self.check_convergence()
    }

    fn honours(&self, at: usize, id: TokenId) -> bool {
        let (secret, _) = &self.issued[usize::try_from(id.0).unwrap()];
        self.machines[at].region.honours(secret, self.clock_ms(at))
    }

    fn check_region(&self, region: usize) -> Result<(), TokenViolation> {
        let machine = &self.machines[region];
        let refuses = |invariant, ids: &mut dyn Iterator<Item = TokenId>| {
            let honoured = ids.filter(|id| self.honours(region, *id)).min();
            honoured.map_or(Ok(()), |token| Err(TokenViolation { invariant, region, token }))
        };
        if machine.is_behind {
            refuses(TokenInvariant::RestoredRegionWaits, &mut machine.heard.iter().map(|it| it.0))?;
        }
        let mut revoked = machine.heard.iter().filter(|it| it.1).map(|it| it.0);
        refuses(TokenInvariant::HeardRevocationHolds, &mut revoked)?;
        refuses(TokenInvariant::SettledRevocationHolds, &mut self.settled.iter().copied())
    }

    fn check_convergence(&self) -> Result<(), TokenViolation> {
        let heard: BTreeSet<_> = self.machines.iter().flat_map(|it| &it.heard).copied().collect();
        let known = |event| heard.contains(&event) || self.acknowledged.contains(&event);
        for (secret, end_ms) in &self.issued {
            let token = secret.id();
            let is_valid = known((token, false)) && !known((token, true));
            for region in 0..self.machines.len() {
                let has_expired = end_ms.is_some_and(|end_ms| end_ms <= self.clock_ms(region));
                if self.honours(region, token) != (is_valid && !has_expired) {
                    return Err(TokenViolation {
                        invariant: TokenInvariant::Convergence,
                        region,
                        token,
                    });
                }
            }
        }
        Ok(())
    }
}

#[test]
fn tokens_and_revocations_hold_through_cuts_restarts_and_restores() {
    let chosen = std::env::var("TOMBOLO_SEED").ok().map(|seed| seed.parse::<u64>().unwrap());
    let mut reached = BTreeSet::new();
    for seed in chosen.map_or(0..=SEEDS - 1, |seed| seed..=seed) {
        let mut world = TokenWorld::new(seed, None);
        assert_eq!(world.run(), Ok(()), "TOMBOLO_SEED={seed} repeats it");
        reached.extend(world.reached);
    }
    let all = [
        "caught up with all",
        "caught up with one",
        "expired token forgotten",
        "revocation of an unknown token",
        "several pages",
    ];
    assert!(chosen.is_some() || reached == all.into(), "{reached:?}");
}

#[test]
fn one_seed_gives_one_exchange_of_tokens() {
    let files = |seed| {
        let mut world = TokenWorld::new(seed, None);
        world.run().unwrap();
        world.machines.iter().map(|it| it.region.file()).collect::<Vec<_>>()
    };
    assert_eq!(files(1), files(1));
    assert_ne!(files(1), files(2));
}

#[test]
fn each_invariant_of_tokens_finds_its_planted_bug() {
    for (bug, invariant) in [
        (TokenBug::RevocationNotPulled, TokenInvariant::HeardRevocationHolds),
        (TokenBug::BackupNotMarked, TokenInvariant::RestoredRegionWaits),
        (TokenBug::OutdatedPeerBelieved, TokenInvariant::SettledRevocationHolds),
        (TokenBug::PageSkipped, TokenInvariant::Convergence),
    ] {
        let mut found =
            (0..20 * SEEDS).filter_map(|seed| TokenWorld::new(seed, Some(bug)).run().err());
        assert!(found.any(|violation| violation.invariant == invariant), "{bug:?}");
    }
}
