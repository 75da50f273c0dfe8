//! A command that is sent again to a new home may run twice, or get the reply of a run that was undone.
//!
//! So each client has a counter and a queue of its own, and knows every reply in advance. For example, its third
//! `INCR` must reply 3. After a command with an unknown outcome, it goes on with new keys.

use core::iter::{once, zip};
use std::collections::VecDeque;

use tombolo_redis_executor::{Unit, table_of};
use tombolo_resp::Reply;

use super::{AT_HOME, command, execute, transaction};
use crate::Random;
use crate::application::Application;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::redis_server::{DISCARD, LONG_DISCARD, SimulatedRedis};

/// The most units of a pipeline.
const UNITS_MAX: u64 = 4;

/// The verdict on a command that fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Errors {
    Excused,
    Forbidden,
}

#[derive(Clone, Copy, Debug)]
enum QueueCommand {
    Increment,
    Push(u64),
    Pop,
    /// A transaction that increments the counter and pops the queue.
    CountedPop,
    /// A script that returns the queue and deletes it.
    Discard(&'static str),
    /// A read of the queue that only the home may answer. It is sent alone.
    ReadAtHome,
}

/// The expected content of a client's keys.
#[derive(Default)]
struct QueueModel {
    /// The suffix of the keys' names.
    id: u64,
    count: u64,
    queue: VecDeque<u64>,
}

/// The replies to a pipeline.
struct Answer {
    replies: Vec<Reply>,
    /// True if the client's region has learned of a new epoch meanwhile.
    spans_failover: bool,
}

/// A client of the database with a home. It stays in its region.
pub(crate) struct QueueClient<'a> {
    application: Application<'a>,
    pub(crate) region: RegionIndex,
    pub(crate) random: Random,
    model: QueueModel,
}

impl<'a> QueueClient<'a> {
    pub(crate) fn new(application: Application<'a>, region: RegionIndex, seed: u64) -> Self {
        let model = QueueModel::empty(application.0.next_number());
        Self { application, region, random: Random::new(seed), model }
    }

    /// Sends a random pipeline or a read, and checks the replies.
    pub(crate) async fn send_any(&mut self, errors: Errors) -> Result<(), Violation> {
        if self.random.one_in(6) {
            return self.send(&[QueueCommand::ReadAtHome], errors).await;
        }
        let commands: Vec<_> = (0..=self.random.below(UNITS_MAX)).map(|_| self.draw()).collect();
        self.send(&commands, errors).await
    }

    /// Checks that the home has the expected counter and queue.
    pub(crate) async fn check_keys(&mut self) -> Result<(), Violation> {
        self.send(&[QueueCommand::Increment], Errors::Forbidden).await?;
        self.send(&[QueueCommand::ReadAtHome], Errors::Forbidden).await
    }

    fn draw(&mut self) -> QueueCommand {
        match self.random.below(10) {
            0..3 => QueueCommand::Increment,
            3..7 => QueueCommand::Push(self.application.0.next_number()),
            7 => QueueCommand::Pop,
            8 => QueueCommand::CountedPop,
            _ => QueueCommand::Discard(self.random.pick([DISCARD, LONG_DISCARD])),
        }
    }

    async fn send(&mut self, commands: &[QueueCommand], errors: Errors) -> Result<(), Violation> {
        let workload = self.application.0;
        let id = self.model.id;
        let began_ms = workload.now_ms();
        let sent = commands.to_vec();
        let answer = self
            .application
            .in_process(self.region, async move |api| run(&api.redis, &sent, id).await)
            .await;
        let replies = answer.as_ref().map(|answer| &answer.replies[..]);
        let lines: Vec<_> = commands.iter().map(|command| command.lines(id).join(", ")).collect();
        let shown: Vec<_> = replies.unwrap_or_default().iter().map(shown).collect();
        let exchange = format!(
            "from {began_ms} to {} ms, {} answers {lines:?} with {shown:?}",
            workload.now_ms(),
            workload.names[self.region],
        );
        workload.log(exchange.clone());
        let violated = |invariant: Invariant, fault: String| {
            Err(invariant.violated(format!("{fault}: {exchange}")))
        };

        let mut is_uncertain = replies.is_none();
        if is_uncertain && errors == Errors::Forbidden {
            return violated(Invariant::Uninterrupted, "no reply arrives".to_owned());
        }
        for ((command, line), reply) in zip(zip(commands, &lines), replies.unwrap_or_default()) {
            if let Reply::Error(error) = reply {
                if errors == Errors::Forbidden {
                    return violated(Invariant::Uninterrupted, format!("{line} fails"));
                }
                // Any other error promises that the command has no effect.
                is_uncertain |= error.starts_with("UNCONFIRMED");
            } else if !is_uncertain {
                let expected = self.model.apply(*command);
                if numbers_in(reply) != expected {
                    return violated(Invariant::I3, format!("{line} must give {expected:?}"));
                }
            }
        }
        if is_uncertain {
            workload.record_path(PathKind::RedisLeftUncertain);
            self.model = QueueModel::empty(workload.next_number());
        } else if errors == Errors::Forbidden && answer.is_some_and(|it| it.spans_failover) {
            workload.record_path(PathKind::RedisWaitedOut);
        }
        Ok(())
    }
}

/// Executes `commands` on a new connection.
async fn run(server: &SimulatedRedis, commands: &[QueueCommand], id: u64) -> Answer {
    let mut client = server.connect(AT_HOME);
    let before = client.table(table_of(AT_HOME));
    let replies = if let [read @ QueueCommand::ReadAtHome] = commands {
        vec![client.execute_at_home(AT_HOME, read.to_unit(id)).await]
    } else {
        execute(&mut client, commands.iter().map(|command| command.to_unit(id)).collect()).await
    };
    let tables = before.zip(client.table(table_of(AT_HOME)));
    let spans_failover = tables.is_some_and(|(old, new)| old.reign.epoch != new.reign.epoch);
    Answer { replies, spans_failover }
}

impl QueueCommand {
    fn lines(self, id: u64) -> Vec<String> {
        let read = format!("LRANGE queue:{id} 0 -1");
        match self {
            Self::Increment => vec![format!("INCR count:{id}")],
            Self::Push(number) => vec![format!("RPUSH queue:{id} {number}")],
            Self::Pop => vec![format!("LPOP queue:{id}")],
            Self::CountedPop => [Self::Increment.lines(id), Self::Pop.lines(id)].concat(),
            Self::Discard(script) => vec![format!("EVAL {script} 2 queue:{id} done:{id} {read}")],
            Self::ReadAtHome => vec![read],
        }
    }

    fn to_unit(self, id: u64) -> Unit {
        match &self.lines(id)[..] {
            [line] => command(line),
            lines => transaction(&lines.iter().map(String::as_str).collect::<Vec<_>>()),
        }
    }
}

impl QueueModel {
    fn empty(id: u64) -> Self {
        Self { id, ..Self::default() }
    }

    /// Executes `command`, and returns the numbers in its reply.
    fn apply(&mut self, command: QueueCommand) -> Vec<u64> {
        match command {
            QueueCommand::Increment => {
                self.count += 1;
                vec![self.count]
            }
            QueueCommand::Push(number) => {
                self.queue.push_back(number);
                vec![self.queue.len() as u64]
            }
            QueueCommand::Pop => self.queue.pop_front().into_iter().collect(),
            QueueCommand::CountedPop => {
                self.count += 1;
                once(self.count).chain(self.queue.pop_front()).collect()
            }
            QueueCommand::Discard(_) => self.queue.drain(..).collect(),
            QueueCommand::ReadAtHome => self.queue.iter().copied().collect(),
        }
    }
}

/// Returns the integers and the numeric strings in a reply.
fn numbers_in(reply: &Reply) -> Vec<u64> {
    match reply {
        Reply::Array(parts) => parts.iter().flat_map(numbers_in).collect(),
        reply => shown(reply).parse().into_iter().collect(),
    }
}

/// Returns a reply as text. Its `Debug` form shows strings as bytes.
fn shown(reply: &Reply) -> String {
    match reply {
        Reply::Integer(number) => number.to_string(),
        Reply::Bulk(string) => String::from_utf8_lossy(string).into_owned(),
        Reply::Error(line) => line.to_string(),
        Reply::Array(parts) => {
            format!("[{}]", parts.iter().map(shown).collect::<Vec<_>>().join(" "))
        }
        reply => format!("{reply:?}"),
    }
}
