//! These commands compute the union, the intersection or the difference of sorted sets. A plain set counts as one whose
//! scores are all 1.
//!
//! A sum of doubles depends on its order. So scores combine from the smallest input to the largest, as in Redis.

use std::collections::BTreeMap;

use tombolo_datatypes::redis::{Kind, score_bytes, score_of};
use tombolo_resp::{Bytes, Reply, parse_double};

use crate::arguments::{
    ListEnd, Request, all_arguments, arguments_and_rest, at_least, command_name, integer,
    magnitude, unlimited_if_zero, word,
};
use crate::fault::{Outcome, SYNTAX, lower_case};
use crate::open_key::OpenKey;
use crate::{EventClass, Transaction};

/// The members that an intersection or a difference compares at a time.
const COMPARED_MEMBERS: usize = 256;

type ScoredMember = (Bytes, f64);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SetOperator {
    Union,
    Intersection,
    Difference,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ResultForm {
    Listed,
    Stored,
    Counted,
}

struct WeightedInput<'a> {
    key: &'a Bytes,
    kind: Kind,
    len: usize,
    weight: f64,
}

struct SetExpression<'a> {
    operator: SetOperator,
    inputs: Vec<WeightedInput<'a>>,
    aggregate: fn(f64, f64) -> f64,
    with_scores: bool,
    limit: usize,
}

pub(super) fn show(tx: &mut Transaction, request: &Request, operator: SetOperator) -> Outcome {
    let expression = SetExpression::parse(tx, request, operator, ResultForm::Listed)?;
    let mut members = expression.members(tx)?;
    members.sort_unstable_by(|(name, score), (other_name, other_score)| {
        score.total_cmp(other_score).then_with(|| name.cmp(other_name))
    });
    tx.budget.cover(members.len() * (size_of::<ScoredMember>() + 2 * size_of::<Reply>()))?;
    let members = members.into_iter();
    Ok(if expression.with_scores {
        let pair = |(name, score)| [Reply::Bulk(name), Reply::Double(score)];
        Reply::Pairs(members.flat_map(pair).collect())
    } else {
        Reply::Array(members.map(|(name, _)| Reply::Bulk(name)).collect())
    })
}

pub(super) fn store(tx: &mut Transaction, request: &Request, operator: SetOperator) -> Outcome {
    let ([key], _) = arguments_and_rest(request)?;
    let members = SetExpression::parse(tx, request, operator, ResultForm::Stored)?.members(tx)?;
    let count = members.len();
    tx.any(key)?.delete()?;
    let mut destination = tx.open(key, Kind::SortedSet)?;
    for (name, score) in members {
        destination.insert(name, score_bytes(score))?;
    }
    let event = match operator {
        SetOperator::Union => "zunionstore",
        SetOperator::Intersection => "zinterstore",
        SetOperator::Difference => "zdiffstore",
    };
    tx.notify_stored(EventClass::SortedSet, event, key)?;
    Ok(Reply::count(count))
}

pub(super) fn zintercard(tx: &mut Transaction, request: &Request) -> Outcome {
    let expression =
        SetExpression::parse(tx, request, SetOperator::Intersection, ResultForm::Counted)?;
    let mut count = 0;
    for rank in expression.part_starts() {
        count += expression.filtered_part(tx, rank)?.len();
        if count >= expression.limit {
            break;
        }
    }
    Ok(Reply::count(count.min(expression.limit)))
}

impl<'a> WeightedInput<'a> {
    fn new(tx: &mut Transaction, key: &'a Bytes) -> Outcome<Self> {
        let kind = if tx.any(key)?.kind == Kind::Set { Kind::Set } else { Kind::SortedSet };
        Ok(Self { key, kind, len: tx.open(key, kind)?.len(), weight: 1.0 })
    }

    fn open<'tx>(&self, tx: &'tx mut Transaction) -> Outcome<OpenKey<'tx>> {
        tx.open(self.key, self.kind)
    }

    /// Returns the weighted score of a member with this stored value. It may be NaN.
    fn score(&self, value: &[u8]) -> f64 {
        if self.kind == Kind::Set { self.weight } else { self.weight * score_of(value) }
    }
}

impl<'a> SetExpression<'a> {
    fn parse(
        tx: &mut Transaction,
        request: &'a Request,
        operator: SetOperator,
        form: ResultForm,
    ) -> Outcome<Self> {
        let destinations = usize::from(form == ResultForm::Stored);
        let (count, rest) = all_arguments(request)[destinations..].split_first().ok_or(SYNTAX)?;
        let count = integer(count)?;
        if count < 1 {
            let name = lower_case(command_name(request));
            return Err(format!("ERR at least 1 input key is needed for '{name}' command").into());
        }
        let (keys, options) = rest.split_at_checked(magnitude(count)).ok_or(SYNTAX)?;
        let inputs = keys.iter().map(|key| WeightedInput::new(tx, key)).collect::<Outcome<_>>()?;
        let mut expression =
            Self { operator, inputs, aggregate: sum, with_scores: false, limit: usize::MAX };
        expression.read_options(options, form)?;
        if operator != SetOperator::Difference {
            expression.inputs.sort_by_key(|input| input.len);
        }
        Ok(expression)
    }

    fn read_options(&mut self, mut options: &[Bytes], form: ResultForm) -> Outcome<()> {
        let combines_scores =
            self.operator != SetOperator::Difference && form != ResultForm::Counted;
        while let Some(option) = options.split_off_first() {
            match word(option, &["weights", "aggregate", "withscores", "limit"]) {
                Some("weights") if combines_scores => {
                    let weights = options.split_off(..self.inputs.len()).ok_or(SYNTAX)?;
                    for (input, weight) in self.inputs.iter_mut().zip(weights) {
                        input.weight =
                            parse_double(weight).ok_or("ERR weight value is not a float")?;
                    }
                }
                Some("aggregate") if combines_scores => {
                    let name = options.split_off_first().ok_or(SYNTAX)?;
                    self.aggregate = match word(name, &["sum", "min", "max"]) {
                        Some("sum") => sum,
                        Some("min") => f64::min,
                        Some("max") => f64::max,
                        _ => return Err(SYNTAX.into()),
                    };
                }
                Some("withscores") if form == ResultForm::Listed => self.with_scores = true,
                Some("limit") if form == ResultForm::Counted => {
                    let limit = options.split_off_first().ok_or(SYNTAX)?;
                    self.limit =
                        unlimited_if_zero(at_least(0, limit, "ERR LIMIT can't be negative")?);
                }
                _ => return Err(SYNTAX.into()),
            }
        }
        Ok(())
    }

    /// Returns the result in any order.
    fn members(&self, tx: &mut Transaction) -> Outcome<Vec<ScoredMember>> {
        if self.operator == SetOperator::Union {
            return self.union(tx);
        }
        let mut members = Vec::new();
        for rank in self.part_starts() {
            members.extend(self.filtered_part(tx, rank)?);
            tx.budget.check_room(size_of_val(&members[..]))?;
        }
        Ok(members)
    }

    fn union(&self, tx: &mut Transaction) -> Outcome<Vec<ScoredMember>> {
        let mut scores = BTreeMap::new();
        for input in &self.inputs {
            let set = input.open(tx)?;
            for member in set.draft.range(0..input.len) {
                set.budget.visit(&member.name)?;
                // The nodes of a map are about half full.
                set.budget.check_room(2 * scores.len() * size_of::<ScoredMember>())?;
                let score = normal(input.score(&member.value));
                scores
                    .entry(member.name.clone())
                    .and_modify(|total| *total = normal((self.aggregate)(*total, score)))
                    .or_insert(score);
            }
        }
        Ok(scores.into_iter().collect())
    }

    fn part_starts(&self) -> impl Iterator<Item = usize> {
        (0..self.inputs[0].len).step_by(COMPARED_MEMBERS)
    }

    /// Takes one part of the first input, and returns its members that are in the intersection or the difference.
    fn filtered_part(&self, tx: &mut Transaction, rank: usize) -> Outcome<Vec<ScoredMember>> {
        let first = &self.inputs[0];
        let ranks = rank..first.len.min(rank + COMPARED_MEMBERS);
        let part = first.open(tx)?.elements(ranks, ListEnd::Front)?.into_iter();
        let mut members: Vec<_> =
            part.map(|member| (member.name, normal(first.score(&member.value)))).collect();
        for input in &self.inputs[1..] {
            if members.is_empty() {
                break;
            }
            let set = input.open(tx)?;
            for (name, score) in core::mem::take(&mut members) {
                set.budget.visit(&name)?;
                match (self.operator, set.get(&name)) {
                    (SetOperator::Difference, None) => members.push((name, score)),
                    (SetOperator::Intersection, Some(value)) => {
                        members.push((name, normal((self.aggregate)(score, input.score(&value)))));
                    }
                    _ => {}
                }
            }
        }
        Ok(members)
    }
}

fn sum(total: f64, score: f64) -> f64 {
    total + score
}

/// Turns NaN and -0 into 0.
fn normal(score: f64) -> f64 {
    if score.is_nan() { 0.0 } else { score + 0.0 }
}
