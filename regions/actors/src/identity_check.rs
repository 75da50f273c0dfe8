//! The identity check decides whether a restarting region may keep its incarnation.
//!
//! Only the peers can tell whether shipped changes are missing here, after a faulty sync or a restore from a
//! copy. Each peer drops its old connection and reports its position in this replica's stream. The region
//! then compares the histories of all its incarnations with the peer's.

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

/// The pause before a peer is dialled again.
pub(crate) const ASK_AGAIN: Duration = Duration::from_millis(50);

/// The combined result of the peers' answers.
#[derive(Clone, Debug)]
pub(crate) struct Checked {
    pub(crate) verdict: Verdict,
    /// A peer whose answer caused the verdict, and that answer.
    pub(crate) because: Option<(RegionId, String)>,
    /// The donor for a state transfer, if the region has lost acknowledged data.
    pub(crate) giver: Option<RegionId>,
}

/// The local state that the peers' answers are checked against.
#[derive(Debug)]
pub(crate) struct Question {
    pub(crate) cluster: String,
    pub(crate) replica: ReplicaId,
    pub(crate) here: StreamPosition,
    pub(crate) vector: VersionVector,
    /// All incarnations of this region, with their positions.
    pub(crate) lives: Vec<(ReplicaId, StreamPosition)>,
    pub(crate) journal: JournalReader,
    /// True if the directory was restored from a backup and not written to since.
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
    // Find a peer whose answer alone gives the same verdict.
    let decides = |testimony| self::verdict([testimony]) == verdict;
    let mut answers = peers.iter().zip(answers);
    let because = answers.find(|(_, answer)| decides(answer.testimony));
    let because = because.map(|(link, answer)| (link.peer, answer.text));
    Checked { verdict, because, giver }
}

/// One peer's answer.
struct Answer {
    testimony: Testimony,
    /// The answer in words, for the log.
    text: String,
    /// The peer's collection horizon.
    cut: VersionVector,
    /// The changes that the peer has applied.
    vector: VersionVector,
    /// The peer's reason for refusing the connection.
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
                // The previous process's last frames may still have been in transit.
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

/// Queries a peer once and evaluates its answer.
async fn testify(
    question: &Question,
    link: &Link,
) -> Result<(Testimony, Welcome), ConnectionError> {
    let Question { replica, here, vector, .. } = question;
    let (welcome, contradicts) = look(question, link, Purpose::Identify).await?;
    // Answers name no stream, so two swapped in transit look like a fork. A fork prevents the start, so check
    // again.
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

/// Returns the peer's welcome, and true if its history of this region differs.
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

/// Runs the futures concurrently and returns their results in order.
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
