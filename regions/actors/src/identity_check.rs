//! Who a region is when it starts on a directory that it has used before.
//!
//! What was journaled is there, but whether something that was already shipped is not (a disk that
//! lied, a directory put back from a copy) is the peers' to know. Each of them, its old connection
//! dropped, says how much of this replica it knows, and whether that and the region's earlier lives are
//! what they are here.

use core::cell::Cell;
use core::time::Duration;
use std::sync::Arc;

use tokio::time::{sleep, timeout};
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Purpose, RefusalCode, Welcome, newcomer_to, testimony_of_refusal};
use tombolo_replication::StreamPosition;
use tombolo_replication::catch_up::{Forgotten, furthest_ahead};
use tombolo_replication::incarnation::{Testimony, Verdict, testimony, verdict};
use tombolo_storage::journal::JournalReader;

use crate::connection::ConnectionError;
use crate::dialling::hello;
use crate::forks::Witness;
use crate::links::Link;

/// How long after a failed attempt a peer is dialled again.
pub(crate) const ASK_AGAIN: Duration = Duration::from_millis(50);

/// What comes of their answers.
#[derive(Clone, Debug)]
pub(crate) struct Checked {
    pub(crate) verdict: Verdict,
    /// A peer for whose answer it is so, and what that was.
    pub(crate) because: Option<(RegionId, String)>,
    /// Whose state is taken first, where the region lacks what it had said to have.
    pub(crate) giver: Option<RegionId>,
}

/// What a region asks its peers with.
#[derive(Debug)]
pub(crate) struct Question {
    pub(crate) cluster: String,
    pub(crate) replica: ReplicaId,
    pub(crate) here: StreamPosition,
    pub(crate) vector: VersionVector,
    /// All that it has ever been, and where that stands.
    pub(crate) lives: Vec<(ReplicaId, StreamPosition)>,
    pub(crate) journal: JournalReader,
    /// Whether the directory was restored from a backup, and nothing was written there since.
    pub(crate) is_restored: bool,
}

/// Asks all peers at once.
pub(crate) async fn check(question: &Question, peers: &[Arc<Link>], wait: Duration) -> Checked {
    let answers = join_all(peers.iter().map(|peer| ask(question, peer, wait))).await;
    let mut forgotten = Forgotten::default();
    let mut refusals = Vec::new();
    for (link, answer) in peers.iter().zip(&answers) {
        forgotten.says(link.peer, &answer.cut);
        refusals.extend(answer.refusal.map(|code| (link.peer, code)));
    }
    let shown = peers.iter().zip(&answers).map(|(link, answer)| (link.peer, &answer.vector));
    let ahead = || question.is_restored.then(|| furthest_ahead(shown, &question.vector)).flatten();
    let giver = newcomer_to(&refusals).or_else(|| forgotten.giver(&question.vector)).or_else(ahead);
    let verdict = verdict(answers.iter().map(|answer| answer.testimony));
    // Of its answer alone the same would come.
    let decides = |testimony| self::verdict([testimony]) == verdict;
    let mut answers = peers.iter().zip(answers);
    let because = answers.find(|(_, answer)| decides(answer.testimony));
    let because = because.map(|(link, answer)| (link.peer, answer.text));
    Checked { verdict, because, giver }
}

/// What a peer says.
struct Answer {
    testimony: Testimony,
    /// The same for people.
    text: String,
    /// Up to where it has forgotten removals.
    cut: VersionVector,
    /// The changes that it shows.
    vector: VersionVector,
    /// Why it has not let the region in.
    refusal: Option<RefusalCode>,
}

impl Answer {
    fn without_data(testimony: Testimony, text: String) -> Self {
        let (cut, vector) = (VersionVector::new(), VersionVector::new());
        Self { testimony, text, cut, vector, refusal: None }
    }
}

async fn ask(question: &Question, link: &Link, wait: Duration) -> Answer {
    let still_runs = Cell::new(false);
    let answered = timeout(wait, async {
        loop {
            let answered = testify(question, link).await;
            still_runs.set(matches!(
                answered,
                Err(ConnectionError::Refused { code: RefusalCode::Running, .. })
            ));
            match answered {
                // What it had said last may still have been on its way.
                Err(_) if still_runs.get() => sleep(ASK_AGAIN).await,
                // A peer that is starting as well may not listen yet.
                Err(ConnectionError::Closed | ConnectionError::Io(_)) => sleep(ASK_AGAIN).await,
                answered => break answered,
            }
        }
    });
    let here = question.here;
    match answered.await {
        Ok(Ok((testimony, welcome))) => {
            let text = match testimony {
                Testimony::KnowsMore if welcome.yours.seq <= here.seq => {
                    "it knows more of another life of this region".to_owned()
                }
                Testimony::Silent => "it knows a member that has not been asked".to_owned(),
                _ => format!("it knows {} changes, here are {}", welcome.yours.seq, here.seq),
            };
            Answer { testimony, text, cut: welcome.cut, vector: welcome.vector, refusal: None }
        }
        Ok(Err(ConnectionError::Refused { code, detail })) => {
            let refused = Answer::without_data(testimony_of_refusal(code), detail);
            Answer { refusal: Some(code), ..refused }
        }
        Ok(Err(error)) => Answer::without_data(Testimony::Silent, error.to_string()),
        Err(_) if still_runs.get() => Answer::without_data(
            Testimony::Running,
            "another process of this region runs".to_owned(),
        ),
        Err(_) => {
            let text = format!("it did not answer within {} ms", wait.as_millis());
            Answer::without_data(Testimony::Silent, text)
        }
    }
}

/// What the peer says, where it is there and lets the region in.
async fn testify(
    question: &Question,
    link: &Link,
) -> Result<(Testimony, Welcome), ConnectionError> {
    let Question { replica, here, vector, .. } = question;
    let (welcome, contradicts) = look(question, link, Purpose::Identify).await?;
    // Answers name no stream. Two that were swapped on their way look like another history, and the region
    // would not start: so it looks once more.
    let contradicts =
        contradicts && !matches!(look(question, link, Purpose::History).await, Ok((_, false)));
    let Welcome { yours, vector: theirs, knows_others, .. } = &welcome;
    let testimony = if contradicts {
        Testimony::KnowsOtherwise
    } else {
        testimony(*here, *yours).of_all_lives(*replica, vector, theirs).unless(*knows_others)
    };
    Ok((testimony, welcome))
}

/// Asks the peer for its identity and its history of this region; answers whether that is another one.
async fn look(
    question: &Question,
    link: &Link,
    purpose: Purpose,
) -> Result<(Welcome, bool), ConnectionError> {
    let Question { cluster, replica, vector, lives, journal, .. } = question;
    let hello = hello(cluster, *replica, vector.clone(), purpose);
    let (host, port) = &link.address;
    let mut witness = Witness::call(hello, link.peer, (host, *port)).await?;
    let (_, contradicts) = witness.contradicts(lives, journal.log()).await?;
    Ok((witness.welcome, contradicts.is_some()))
}

/// All results, in order, the futures having run beside each other.
pub(crate) async fn join_all<F: Future>(futures: impl Iterator<Item = F>) -> Vec<F::Output> {
    let mut running: Vec<_> = futures.map(|f| (Box::pin(f), None)).collect();
    core::future::poll_fn(|task| {
        let mut pending = false;
        for (future, output) in &mut running {
            if output.is_none() {
                match future.as_mut().poll(task) {
                    core::task::Poll::Ready(done) => *output = Some(done),
                    core::task::Poll::Pending => pending = true,
                }
            }
        }
        if pending { core::task::Poll::Pending } else { core::task::Poll::Ready(()) }
    })
    .await;
    running.into_iter().filter_map(|(_, output)| output).collect()
}
