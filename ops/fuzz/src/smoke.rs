//! Runs a target on its seeds and on deterministic mutations of them.
//!
//! An input fails if it violates a property, panics or exceeds its memory limit. It is then shrunk and
//! printed.

use core::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

use tombolo_simulation::Random;

use crate::mutator::Mutator;
use crate::shrink::shrink;
use crate::{Seed, Target, to_hex};

/// The options of a smoke run.
#[derive(Debug, Clone, Copy)]
pub struct Smoke {
    /// The random seed.
    pub seed: u64,
    /// The number of mutated inputs.
    pub mutations: u64,
}

/// The totals of a successful run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SmokeTotals {
    /// The number of inputs.
    pub inputs: u64,
    /// The highest peak memory of any input.
    pub memory_bytes: u64,
}

/// An input that fails.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct FailingInput {
    /// The target.
    pub target: &'static str,
    /// The name of the original seed.
    pub from: String,
    /// The mutation's index, or `None` if the seed itself fails.
    pub mutation: Option<u64>,
    /// The shrunk input.
    pub input: Vec<u8>,
    /// The failure message.
    pub message: String,
}

impl fmt::Display for FailingInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { target, from, mutation, input, message } = self;
        writeln!(f, "{target}: {message}")?;
        match mutation {
            Some(mutation) => writeln!(f, "input: mutation {mutation}, of {from}, made shorter")?,
            None => writeln!(f, "input: {from}, made shorter")?,
        }
        writeln!(f, "to keep it, write this as ops/fuzz/corpus/{target}/NAME.hex:")?;
        f.write_str(&to_hex(input))
    }
}

impl Smoke {
    /// Tries `target` on `seeds`, then on their mutations, up to the first that fails.
    pub fn run(&self, target: &Target, seeds: &[Seed]) -> Result<SmokeTotals, FailingInput> {
        let mut tally = SmokeTotals { inputs: 0, memory_bytes: 0 };
        let mut random = Random::new(self.seed);
        for seed in seeds {
            tally.add(run_or_shrink(target, (&seed.name, None), &seed.bytes)?);
        }
        for mutation in 0..self.mutations {
            // Each mutation has its own generator, so earlier mutations do not affect it.
            let mut mutator = Mutator::new(seeds, Random::new(random.next_u64()));
            let (from, input) = mutator.next_input();
            tally.add(run_or_shrink(target, (from, Some(mutation)), &input)?);
        }
        Ok(tally)
    }
}

impl SmokeTotals {
    fn add(&mut self, memory_bytes: u64) {
        self.inputs += 1;
        self.memory_bytes = self.memory_bytes.max(memory_bytes);
    }
}

/// Returns the peak memory of `input`, or the shrunk failure.
fn run_or_shrink(
    target: &Target,
    (from, mutation): (&str, Option<u64>),
    input: &[u8],
) -> Result<u64, FailingInput> {
    attempt(target, input).map_err(|_| {
        let input = shrink(input.to_vec(), |shorter| attempt(target, shorter).is_err());
        let message = attempt(target, &input).err().unwrap_or_default();
        FailingInput { target: target.name, from: from.to_owned(), mutation, input, message }
    })
}

/// Returns the peak memory of `input`, or the failure message.
fn attempt(target: &Target, input: &[u8]) -> Result<u64, String> {
    let mut caught = Ok(());
    let taken = allocation_counter::measure(|| {
        caught = catch_unwind(AssertUnwindSafe(|| (target.run)(input)));
    });
    caught.map_err(|payload| {
        let text = payload.downcast_ref::<String>().map(String::as_str);
        text.or(payload.downcast_ref::<&str>().copied()).unwrap_or("it panics").to_owned()
    })?;
    let max = target.memory_bytes_max(input.len());
    if taken.bytes_max > max {
        let bytes = taken.bytes_max;
        return Err(format!("it takes {bytes} bytes of memory, {max} are allowed"));
    }
    Ok(taken.bytes_max)
}
