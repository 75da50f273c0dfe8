//! This module converts table and member commands to requests for the sequencer, and refusals to codes.
//!
//! A request with a name that this release does not know is refused as malformed.

use core::mem::discriminant;

use tombolo_replication::leader::{TableCommand, TableOperation, WriteRefusal};
use tombolo_replication::{Gate, MemberAddress, MemberCommand, Strategy, TableName, TableShape};
use tombolo_resolvers::ResolverKind;

use crate::{MemberAction, TableAction, TableRequest};

/// The call uses a name that this release does not know.
pub const MALFORMED: &str = "malformed";
/// The call was not decided, or its outcome is unknown.
pub const UNAVAILABLE: &str = "unavailable";
/// The call must wait for an earlier removal of the region, or for earlier ordered changes held by peers.
pub const MEMBERSHIP_PENDING: &str = "membership_pending";
/// The regions' settings name more than one sequencer.
pub const SETTINGS_DIFFER: &str = "settings_differ";

const REFUSALS: [(&str, WriteRefusal); 10] = [
    ("table_exists", WriteRefusal::TableExists),
    ("too_many_tables", WriteRefusal::TooManyTables),
    ("no_such_table", WriteRefusal::NoSuchTable),
    ("version_mismatch", WriteRefusal::VersionMismatch),
    ("idempotency_key_reused", WriteRefusal::IdempotencyKeyReused),
    ("too_many_idempotency_keys", WriteRefusal::TooManyIdempotencyKeys { retry_after_ms: 0 }),
    ("member_exists", WriteRefusal::MemberExists),
    ("no_such_member", WriteRefusal::NoSuchMember),
    ("too_many_members", WriteRefusal::TooManyMembers),
    ("last_member", WriteRefusal::LastMember),
];

/// Returns the code of a refusal.
pub fn refusal_code(refusal: &WriteRefusal) -> &'static str {
    let found = REFUSALS.iter().find(|(_, known)| discriminant(known) == discriminant(refusal));
    found.map_or(UNAVAILABLE, |(code, _)| code)
}

/// Returns the refusal for `code`, or `None` if the code reports no definite decision.
pub fn refusal_from_code(code: &str) -> Option<WriteRefusal> {
    let found = REFUSALS.iter().find(|(known, _)| *known == code);
    found.map(|(_, refusal)| refusal.clone())
}

impl TableRequest {
    /// Converts `command`. Returns `None` if a sequencer cannot decide it.
    pub fn from_command(command: TableCommand) -> Option<Self> {
        let TableCommand { name, operation, condition, request } = command;
        let action = match operation {
            TableOperation::Reconfigure(_) => return None,
            _ if !Gate::OLDEST.allows(operation.protocol_min()) => return None,
            TableOperation::Define(shape) => TableAction::Define {
                data_type: shape.data_type.name().to_owned(),
                resolver: shape.resolver.name().to_owned(),
                consistency: shape.consistency.name().to_owned(),
            },
            TableOperation::Alter(consistency) => TableAction::Alter {
                consistency: consistency.map(|consistency| consistency.name().to_owned()),
            },
            TableOperation::Drop => TableAction::Drop,
        };
        let idempotency = request.map(|identity| identity.request);
        Some(Self { name: name.as_str().to_owned(), action, condition, idempotency })
    }

    /// Converts a forwarded request. Returns `None` if it is invalid in this release.
    pub fn into_command(self) -> Option<TableCommand> {
        let Self { name, action, condition, idempotency } = self;
        let operation = match action {
            TableAction::Define { data_type, resolver, consistency } => {
                let (data_type, resolver) = (data_type.parse().ok()?, resolver.parse().ok()?);
                if !ResolverKind::for_type(data_type).contains(&resolver) {
                    return None;
                }
                let strategy = Strategy::MultiLeader;
                let consistency = consistency.parse().ok()?;
                TableOperation::Define(TableShape {
                    data_type,
                    resolver,
                    strategy,
                    consistency,
                    schema: std::sync::Arc::default(),
                })
            }
            TableAction::Alter { consistency: None } => TableOperation::Alter(None),
            TableAction::Alter { consistency: Some(word) } => {
                TableOperation::Alter(Some(word.parse().ok()?))
            }
            TableAction::Drop => TableOperation::Drop,
        };
        let name = TableName::new(&name).ok()?;
        let request = idempotency.map(Into::into);
        let is_allowed = Gate::OLDEST.allows(operation.protocol_min());
        is_allowed.then_some(TableCommand { name, operation, condition, request })
    }
}

impl From<&MemberCommand> for MemberAction {
    fn from(command: &MemberCommand) -> Self {
        match command {
            MemberCommand::Remove { region, is_lost: false } => Self::Remove { region: *region },
            MemberCommand::Remove { region, is_lost: true } => Self::RemoveLost { region: *region },
            MemberCommand::Add { region, address } => {
                Self::Add { region: *region, address: address.as_str().to_owned() }
            }
        }
    }
}

impl MemberAction {
    /// Converts a forwarded request. Returns `None` if its address is invalid.
    pub fn into_command(self) -> Option<MemberCommand> {
        Some(match self {
            Self::Remove { region } => MemberCommand::Remove { region, is_lost: false },
            Self::RemoveLost { region } => MemberCommand::Remove { region, is_lost: true },
            Self::Add { region, address } => {
                MemberCommand::Add { region, address: MemberAddress::new(&address).ok()? }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use tombolo_datatypes::DataType;
    use tombolo_replication::Consistency;
    use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
    use tombolo_replication::leader::Condition;

    use super::*;

    fn command(operation: TableOperation) -> TableCommand {
        let name = TableName::new("users").unwrap();
        TableCommand { name, operation, condition: None, request: None }
    }

    fn register() -> TableOperation {
        TableOperation::Define(TableShape {
            data_type: DataType::Register,
            resolver: ResolverKind::Max,
            strategy: Strategy::MultiLeader,
            consistency: Consistency::Session,
            schema: std::sync::Arc::default(),
        })
    }

    #[test]
    fn a_table_command_round_trips() {
        let request =
            IdempotentRequest { key: IdempotencyKeyHash([1; 16]), hash: RequestHash([2; 16]) };
        let operations = [
            register(),
            TableOperation::Alter(None),
            TableOperation::Alter(Some(Consistency::MonotonicReads)),
            TableOperation::Drop,
        ];
        for operation in operations {
            let plain = command(operation);
            let condition = Some(Condition::Present);
            let idempotent =
                TableCommand { condition, request: Some(request.into()), ..plain.clone() };
            for command in [plain, idempotent] {
                assert_eq!(
                    TableRequest::from_command(command.clone()).unwrap().into_command(),
                    Some(command)
                );
            }
        }
    }

    #[test]
    fn unknown_names_yield_no_command() {
        let request = TableRequest::from_command(command(register())).unwrap();
        let no_name = TableRequest { name: "Users".to_owned(), ..request.clone() };
        assert_eq!(no_name.into_command(), None);
        let defining = |data_type: &str, resolver: &str, consistency: &str| {
            let [data_type, resolver, consistency] =
                [data_type, resolver, consistency].map(str::to_owned);
            let action = TableAction::Define { data_type, resolver, consistency };
            TableRequest { action, ..request.clone() }.into_command()
        };
        assert!(defining("register", "max", "session").is_some());
        assert_eq!(defining("registry", "max", "session"), None);
        assert_eq!(defining("register", "most", "session"), None);
        // This resolver belongs to another data type.
        assert_eq!(defining("register", "merge", "session"), None);
        assert_eq!(defining("register", "max", "strong"), None);
    }

    #[test]
    fn a_refusal_round_trips() {
        for (code, refusal) in REFUSALS {
            assert_eq!(refusal_code(&refusal), code);
            assert_eq!(refusal_from_code(code), Some(refusal));
        }
        assert_eq!(refusal_from_code(UNAVAILABLE), None);
    }

    #[test]
    fn a_call_on_a_member_needs_an_address() {
        let region = tombolo_causality::RegionId::new("d").unwrap();
        let address = MemberAddress::new("d:1").unwrap();
        let remove = |is_lost| MemberCommand::Remove { region, is_lost };
        for command in [MemberCommand::Add { region, address }, remove(false), remove(true)] {
            assert_eq!(MemberAction::from(&command).into_command(), Some(command));
        }
        let nowhere = MemberAction::Add { region, address: "d".to_owned() };
        assert_eq!(nowhere.into_command(), None);
    }
}
