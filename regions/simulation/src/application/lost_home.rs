//! The home of the bank is cut off, takes some writes, and never returns. Its clients must go on elsewhere.
//!
//! One of them holds a session and a position of the feed with changes that only the home had. Neither may wait for
//! them, before or after an operator removes the region.

use core::time::Duration;

use tokio::time::{Instant, sleep};
use tombolo_causality::{Session, VersionVector};
use tombolo_datatypes::Operation;
use tombolo_region::{Client, ClientContext, Region, RequestError};
use tombolo_replication::MemberCommand;
use tombolo_replication::feed::{FeedQuery, Since};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ErrorCode, Guarantees, WriteOptions};

use super::bank::{SAVINGS, VISITS};
use super::{Application, write};
use crate::Random;
use crate::clients::short_key;
use crate::coverage::PathKind;
use crate::events::ObservedEvent;
use crate::invariant::{Invariant, Violation};
use crate::request::ClusterCommand;

/// The key of this client in tables whose first keys others check.
const KEY: u64 = 1_000;
/// The time in which every other region must serve the client again.
const SERVES_WITHIN: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(500);

/// A session and a position of the feed, both with changes that only the home had.
#[derive(Clone)]
struct StrandedPositions {
    session: Session,
    position: VersionVector,
}

impl Application<'_> {
    pub(super) async fn lose_home(self, seed: u64) -> Result<(), Violation> {
        let mut random = Random::new(seed);
        sleep(Duration::from_millis(2_000 + random.below(6_000))).await;
        let unknown = || Invariant::Available.violated("the bank's home fails without a fault");
        let home = self.home_of_bank(0).await.ok_or_else(unknown)?;
        self.0.events.push(ObservedEvent::CutOffDue(home));
        // Other clients write there meanwhile.
        sleep(Duration::from_millis(random.below(300))).await;
        let held = self.call_region(home, write_alone).await.and_then(Result::ok);
        let held = held.ok_or_else(unknown)?;
        self.0.lost_region.set(Some(home));
        self.0.events.push(ObservedEvent::LossDue(home));
        self.check_goes_on(&held).await?;

        let removal = MemberCommand::Remove { region: self.0.names[home], is_lost: true };
        self.order(SAVINGS, &ClusterCommand::Member(removal), &mut random).await?;
        self.check_goes_on(&held).await?;
        self.0.record_path(PathKind::HomeOutlived);
        Ok(())
    }

    async fn check_goes_on(self, held: &StrandedPositions) -> Result<(), Violation> {
        let deadline = Instant::now() + SERVES_WITHIN;
        for region in self.living_regions() {
            loop {
                let held = held.clone();
                let served = self.call_region(region, async move |it| go_on(it, &held).await).await;
                if matches!(served, Some(Ok(true))) {
                    break;
                }
                if matches!(served, Some(Ok(false))) || Instant::now() >= deadline {
                    let name = self.0.names[region];
                    let detail =
                        format!("{name} answers a client of the lost home with {served:?}");
                    return Err(Invariant::Available.violated(detail));
                }
                sleep(PAUSE).await;
            }
        }
        Ok(())
    }
}

/// Writes a multi-leader table in a region that is cut off.
async fn write_alone(region: &Region) -> Result<StrandedPositions, RequestError> {
    let mut context = ClientContext::new(Hop::First, Session::new());
    let mut client = Client::new(region, &mut context);
    client.write(&[write(VISITS, KEY, Operation::Increment(1))], &WriteOptions::default()).await?;
    let position = client.changes(&query(Since::Now), Guarantees::default()).await?.next;
    drop(client);
    Ok(StrandedPositions { session: context.session, position })
}

/// Uses the session on a table without a home and on one with it, and then the position. Returns true if each
/// answer has told of the loss.
async fn go_on(region: &Region, held: &StrandedPositions) -> Result<bool, RequestError> {
    let mut reader = ClientContext::new(Hop::First, held.session.clone());
    let key = short_key(&KEY.to_string());
    Client::new(region, &mut reader).get(VISITS, &key, None, Guarantees::default()).await?;

    let mut writer = ClientContext::new(Hop::First, held.session.clone());
    let saving = [write(SAVINGS, KEY, Operation::Increment(1))];
    Client::new(region, &mut writer).write(&saving, &WriteOptions::default()).await?;

    let mut consumer = ClientContext::new(Hop::First, Session::new());
    let since = query(Since::After(held.position.clone().into()));
    match Client::new(region, &mut consumer).changes(&since, Guarantees::default()).await {
        Ok(_) => Ok(false),
        Err(error) if error.failure().code == ErrorCode::PositionExpired => {
            Ok(!reader.lost.is_empty() && !writer.lost.is_empty())
        }
        Err(error) => Err(error),
    }
}

fn query(since: Since) -> FeedQuery {
    FeedQuery { since, limit: 1, ..FeedQuery::default() }
}
