//! These blocking clients fill Redis collections, and then touch random elements of them.

use std::net::SocketAddr;
use std::thread::{self, ScopedJoinHandle};
use std::time::{Duration, Instant};

use anyhow::ensure;
use hdrhistogram::Histogram;
use redis::{Value, cmd};
use tombolo_harness::throttle;

use crate::peers::commands::connect;
use crate::report::Percentiles;

/// The elements in one command that fills a collection.
const FILL_ELEMENTS: usize = 1_000;
const QUIET_PAUSE: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CollectionCommand {
    Lpush,
    Rpop,
    Hset,
    Zincrby,
    Zrank,
}

impl CollectionCommand {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Lpush => "LPUSH",
            Self::Rpop => "RPOP",
            Self::Hset => "HSET",
            Self::Zincrby => "ZINCRBY",
            Self::Zrank => "ZRANK",
        }
    }
}

/// A number of commands, spread evenly over collections of one size.
#[derive(Clone, Copy)]
pub(super) struct CollectionLoad {
    pub(super) keys: u64,
    pub(super) elements: u64,
    pub(super) commands: u64,
}

impl CollectionLoad {
    /// Creates the collections that `command` works on.
    pub(super) fn fill(self, server: SocketAddr, command: CollectionCommand) -> anyhow::Result<()> {
        let mut connection = connect(server)?;
        for key in 0..self.keys {
            for first in (0..self.elements).step_by(FILL_ELEMENTS) {
                let numbers = (first..self.elements).take(FILL_ELEMENTS);
                let (name, words): (_, Vec<_>) = match command {
                    CollectionCommand::Lpush | CollectionCommand::Rpop => {
                        ("LPUSH", numbers.map(element).collect())
                    }
                    CollectionCommand::Hset => {
                        ("HSET", numbers.flat_map(|nth| [field(nth), element(nth)]).collect())
                    }
                    CollectionCommand::Zincrby | CollectionCommand::Zrank => {
                        ("ZADD", numbers.flat_map(|nth| [nth.to_string(), element(nth)]).collect())
                    }
                };
                cmd(name).arg(key).arg(words).exec(&mut connection)?;
            }
        }
        Ok(())
    }

    /// Sends the commands. Returns the latencies of a quiet client's writes meanwhile.
    pub(super) fn run(
        self,
        server: SocketAddr,
        command: CollectionCommand,
        connections: u16,
    ) -> anyhow::Result<Percentiles> {
        let mut quiet = connect(server)?;
        let mut latencies = Histogram::new(3)?;
        thread::scope(|scope| {
            let start = |first: u16| {
                let numbers = (u64::from(first)..self.commands).step_by(connections.into());
                scope.spawn(move || self.send(server, command, numbers))
            };
            let senders: Vec<_> = (0..connections).map(start).collect();
            while !senders.iter().all(ScopedJoinHandle::is_finished) {
                let began = Instant::now();
                cmd("SET").arg("quiet").arg(latencies.len()).exec(&mut quiet)?;
                latencies.record(began.elapsed().as_nanos().try_into()?)?;
                throttle(QUIET_PAUSE);
            }
            for sender in senders {
                sender.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
            }
            Ok(Percentiles::of_ns(&latencies))
        })
    }

    fn send(
        self,
        server: SocketAddr,
        command: CollectionCommand,
        numbers: impl Iterator<Item = u64>,
    ) -> anyhow::Result<()> {
        let mut connection = connect(server)?;
        for number in numbers {
            let chosen = rand::random_range(0..self.elements);
            let mut request = cmd(command.name());
            request.arg(number * self.keys / self.commands);
            match command {
                CollectionCommand::Lpush | CollectionCommand::Zrank => request.arg(element(chosen)),
                CollectionCommand::Rpop => &mut request,
                CollectionCommand::Hset => request.arg(field(chosen)).arg(element(rand::random())),
                CollectionCommand::Zincrby => request.arg(1).arg(element(chosen)),
            };
            let reply: Value = request.query(&mut connection)?;
            ensure!(reply != Value::Nil, "{} found no element", command.name());
        }
        Ok(())
    }
}

fn field(nth: u64) -> String {
    format!("field:{nth:012}")
}

/// Returns distinct texts of 100 bytes.
fn element(nth: u64) -> String {
    format!("{nth:020}").repeat(5)
}
