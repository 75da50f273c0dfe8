//! Earlier releases send these table commands to the sequencer. This release refuses them, because Raft orders the
//! catalog.
//!
//! Options travel by name, so that a region of another release can report one as unknown.

use serde::{Deserialize, Serialize};
use tombolo_causality::Dot;
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use tombolo_replication::leader::Condition;

use crate::limits::VERSIONS_MAX;
use crate::rules::at_most;
use crate::vector::{VectorV1, decode_vector, encode_vector};
use crate::{DecodeError, EncodeError};

/// A table command that an earlier release sends to the sequencer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableRequest {
    /// The table's name.
    pub name: String,
    /// The action to perform.
    pub action: TableAction,
    /// The precondition, if any.
    pub condition: Option<Condition>,
    /// The identity of the client's request, if it has an idempotency key.
    pub idempotency: Option<IdempotentRequest>,
}

/// An action on a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableAction {
    /// Define the table.
    Define {
        /// The data type's name.
        data_type: String,
        /// The resolver's name.
        resolver: String,
        /// The default consistency's name.
        consistency: String,
    },
    /// Drop the table.
    Drop,
    /// Alter the table.
    Alter {
        /// The new default consistency, if it changes.
        consistency: Option<String>,
    },
}

/// The reply to a table request. This release sends only [`Self::retry_later`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableReply {
    /// The request was carried out.
    Done {
        /// The resulting change, in the sequencer's stream.
        dot: Dot,
    },
    /// The table already matches the request.
    Exists {
        /// The change that defined the table, last altered it, or answered the same request before.
        dot: Dot,
    },
    /// The request was refused.
    Refused {
        /// An error code of the REST contract.
        code: String,
    },
}

impl TableReply {
    /// The refusal after which the sender asks its client to retry.
    pub fn retry_later() -> Self {
        Self::Refused { code: "unavailable".to_owned() }
    }
}

/// The wire form: table name, action, condition, and the idempotency key with the request's hash.
pub(super) type TableRequestV1 =
    (String, TableAction, Option<ConditionV1>, Option<([u8; 16], [u8; 16])>);

#[derive(Serialize, Deserialize)]
pub(super) enum ConditionV1 {
    Absent,
    Present,
    Versions(Vec<VectorV1>),
}

const WHAT: &str = "versions of a condition";

pub(super) fn encode(request: &TableRequest) -> Result<TableRequestV1, EncodeError> {
    let TableRequest { name, action, condition, idempotency } = request;
    let condition = condition.as_ref().map(|condition| match condition {
        Condition::Absent => Ok(ConditionV1::Absent),
        Condition::Present => Ok(ConditionV1::Present),
        Condition::Versions(versions) => {
            at_most(WHAT, versions.len(), VERSIONS_MAX)?;
            let versions: Result<_, EncodeError> =
                versions.iter().map(|it| encode_vector(&it.vector)).collect();
            Ok(ConditionV1::Versions(versions?))
        }
    });
    let condition: Option<Result<_, EncodeError>> = condition;
    let idempotency = idempotency.map(|idempotency| (idempotency.key.0, idempotency.hash.0));
    Ok((name.clone(), action.clone(), condition.transpose()?, idempotency))
}

pub(super) fn decode(
    (name, action, condition, idempotency): TableRequestV1,
) -> Result<TableRequest, DecodeError> {
    let condition = match condition {
        None => None,
        Some(ConditionV1::Absent) => Some(Condition::Absent),
        Some(ConditionV1::Present) => Some(Condition::Present),
        Some(ConditionV1::Versions(versions)) => {
            at_most(WHAT, versions.len(), VERSIONS_MAX)?;
            let versions: Result<_, DecodeError> =
                versions.into_iter().map(|it| decode_vector(it).map(Into::into)).collect();
            Some(Condition::Versions(versions?))
        }
    };
    let idempotency = idempotency.map(|(name, hash)| IdempotentRequest {
        key: IdempotencyKeyHash(name),
        hash: RequestHash(hash),
    });
    Ok(TableRequest { name, action, condition, idempotency })
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};

    use super::*;

    #[test]
    fn encoder_and_decoder_share_the_version_limit() {
        let replica = ReplicaId::new(RegionId::new("r").unwrap(), Incarnation(1));
        let versions = |n: u64| (1..=n).map(move |seq| [(replica, seq)].into_iter().collect());
        let request = |n: u64| TableRequest {
            name: "users".to_owned(),
            action: TableAction::Drop,
            condition: Some(Condition::Versions(versions(n).map(Into::into).collect())),
            idempotency: None,
        };
        let full = request(16);
        assert_eq!(decode(encode(&full).unwrap()), Ok(full));
        let what = "versions of a condition";
        let actual = 17;
        let max = 16;
        assert_eq!(encode(&request(17)).err(), Some(EncodeError::TooLarge { what, actual, max }));
        let over = versions(17).map(|version: VersionVector| encode_vector(&version).unwrap());
        let over = Some(ConditionV1::Versions(over.collect()));
        let refused = decode(("users".to_owned(), TableAction::Drop, over, None));
        assert_eq!(refused, Err(DecodeError::TooLarge { what, actual, max }));
    }
}
