//! These tests pin the rows that clients rely on.

use tombolo_causality::RegionId;
use tombolo_datatypes::OperationError;
use tombolo_protocol::EncodeError;
use tombolo_region::{RequestError, RouteError, Shortfall, SubmitError, TableError};
use tombolo_replication::leader::WriteRefusal;

use super::*;

fn row(problem: impl Into<Problem>) -> (u16, &'static str, Retry, RequestOutcome) {
    let problem = problem.into();
    let ProblemEntry { status, code, retry, outcome, .. } = problem.entry();
    assert!(problem.code().statuses().contains(&status.as_u16()), "{code} lacks {status}");
    assert!(problem.code().outcomes().contains(&outcome), "{code} lacks {outcome:?}");
    (status.as_u16(), code, retry, outcome)
}

#[test]
fn an_unstarted_request_can_be_retried_later() {
    let later = |code| (503, code, Retry::Later, RequestOutcome::NotApplied);
    assert_eq!(row(SubmitError::Overloaded), later("overloaded"));
    assert_eq!(row(SubmitError::Starting), later("starting"));
    assert_eq!(row(SubmitError::CatchingUp), later("catching_up"));
    assert_eq!(row(VerifyError::CatchingUp), later("catching_up"));
    assert_eq!(row(SubmitError::Stopping), later("stopping"));
    assert_eq!(row(PauseError::Stopping), later("stopping"));
    let full = (507, "storage_full", Retry::Later, RequestOutcome::NotApplied);
    assert_eq!(row(SubmitError::StorageFull), full);
    assert_eq!(row(TableError::Submit(SubmitError::StorageFull)), full);
    assert_eq!(row(TableError::Submit(SubmitError::Overloaded)), later("overloaded"));
}

#[test]
fn one_comparison_is_made_at_a_time() {
    let running = (409, "verify_running", Retry::Yes, RequestOutcome::NotApplied);
    assert_eq!(row(VerifyError::Running), running);
    let stopping = (503, "stopping", Retry::Later, RequestOutcome::NotApplied);
    assert_eq!(row(VerifyError::Stopping), stopping);
}

#[test]
fn a_backup_is_refused_by_kind_and_leaves_nothing() {
    let refused = |status, code| (status, code, Retry::No, RequestOutcome::NotApplied);
    let unconfigured = refused(422, "backups_not_configured");
    assert_eq!(row(RegionBackupError::NotConfigured), unconfigured);
    let path = || std::path::PathBuf::from("/x");
    let taken = RegionBackupError::Place(BackupTargetError::NotEmpty { path: path() });
    assert_eq!(row(taken), refused(409, "backup_path_taken"));
    let outside = BackupTargetError::Outside { path: path(), root: path(), detail: "x" };
    let outside = row(RegionBackupError::Place(outside));
    assert_eq!(outside, refused(422, "backup_path_refused"));
    let running = (409, "backup_running", Retry::Yes, RequestOutcome::NotApplied);
    assert_eq!(row(RegionBackupError::Running), running);
    let full = (507, "storage_full", Retry::Later, RequestOutcome::NotApplied);
    assert_eq!(row(RegionBackupError::Full { path: "/backups/a".into() }), full);
    let failed = RegionBackupError::Failed { detail: String::new() };
    let expected = (500, "backup_failed", Retry::Yes, RequestOutcome::NotApplied);
    assert_eq!(row(failed), expected);
}

#[test]
fn an_unroutable_request_can_be_retried_later() {
    let later = |code| (503, code, Retry::Later, RequestOutcome::NotApplied);
    assert_eq!(row(RequestError::Route(RouteError::Stale)), later("stale_replica"));
    let peer = RegionId::new("eu-west").unwrap();
    let too_old = RouteError::TooOld { peer, staleness_ms_max: 1 };
    assert_eq!(row(RequestError::from(too_old)), later("stale_replica"));
    assert_eq!(row(RequestError::Route(RouteError::Overloaded)), later("overloaded"));
    assert_eq!(row(RequestError::Route(RouteError::Stopping)), later("stopping"));
}

#[test]
fn an_unconfirmed_write_is_not_retryable_without_a_key() {
    let region = RegionId::new("eu-west").unwrap();
    for (is_idempotent, retry) in [(false, Retry::No), (true, Retry::Yes)] {
        assert_eq!(
            row(RequestError::ConcernUnmet {
                shortfall: Shortfall::default(),
                is_leaderless: false,
                is_idempotent
            }),
            (504, "write_concern_unmet", retry, RequestOutcome::AppliedLocally)
        );
    }
    assert_eq!(
        row(RequestError::ForwardUnanswered { region }),
        (504, "forward_unanswered", Retry::No, RequestOutcome::Unknown)
    );
}

#[test]
fn a_write_of_unknown_outcome_is_not_retryable() {
    let unknown = (500, "storage_failed", Retry::No, RequestOutcome::Unknown);
    assert_eq!(row(SubmitError::Unknown), unknown);
    assert_eq!(row(TableError::Submit(SubmitError::Unknown)), unknown);
}

#[test]
fn leader_refusals_have_the_codes_of_the_contract() {
    let refused = |status, code| (status, code, Retry::No, RequestOutcome::NotApplied);
    let submitted = |refusal| row(SubmitError::Refused(refusal));
    let overflow = OperationError::CounterOverflow { by: 1 };
    assert_eq!(submitted(WriteRefusal::NoSuchTable), refused(404, "no_such_table"));
    assert_eq!(submitted(WriteRefusal::TableExists), refused(409, "table_exists"));
    assert_eq!(submitted(OperationError::NoSuchItem.into()), refused(404, "no_such_item"));
    assert_eq!(submitted(overflow.into()), refused(422, "counter_overflow"));
    assert_eq!(submitted(OperationError::Immutable.into()), refused(422, "immutable"));
    let already = OperationError::AlreadyWritten;
    assert_eq!(submitted(already.into()), refused(409, "already_written"));
    let siblings = OperationError::TooManySiblings { max: 1 };
    assert_eq!(submitted(siblings.into()), refused(409, "too_many_siblings"));
    let too_large = OperationError::TooLarge { bytes_max: 1 };
    assert_eq!(submitted(too_large.into()), refused(413, "value_too_large"));
}

#[test]
fn a_pending_membership_change_is_retryable() {
    let region = RegionId::new("eu-west").unwrap();
    let pending = |outcome| (503, "membership_pending", Retry::Later, outcome);
    let regions = vec![region];
    let under_way = MemberError::Pending { regions: regions.clone() };
    assert_eq!(row(under_way), pending(RequestOutcome::AppliedLocally));
    let waiting = MemberError::RemovalPending { regions: regions.clone() };
    assert_eq!(row(waiting), pending(RequestOutcome::NotApplied));
    let unsettled = MemberError::Unsettled { regions };
    assert_eq!(row(unsettled), pending(RequestOutcome::NotApplied));
    let unreachable = MemberError::SequencerUnreachable { region };
    assert_eq!(row(unreachable), pending(RequestOutcome::Unknown));
}

#[test]
fn a_removed_region_refuses_writes_permanently() {
    let refused = |status, code| (status, code, Retry::No, RequestOutcome::NotApplied);
    assert_eq!(row(SubmitError::NotAMember), refused(409, "not_a_member"));
    let known = SubmitError::Refused(WriteRefusal::NotAMember);
    assert_eq!(row(known), refused(409, "not_a_member"));
    assert_eq!(row(MemberError::SelfRemoval), refused(409, "asked_to_leave"));
}

#[test]
fn settings_with_two_sequencers_are_a_conflict() {
    let differ = SubmitError::SettingsDiffer { region: RegionId::new("eu-west").unwrap() };
    let refused = (409, "settings_differ", Retry::No, RequestOutcome::NotApplied);
    assert_eq!(row(TableError::Submit(differ.clone())), refused);
    assert_eq!(row(MemberError::Submit(differ)), refused);
}

#[test]
fn a_pending_definition_is_retryable() {
    let region = RegionId::new("eu-west").unwrap();
    let pending = |outcome| (503, "definition_pending", Retry::Later, outcome);
    assert_eq!(
        row(TableError::Pending { regions: vec![region] }),
        pending(RequestOutcome::AppliedLocally)
    );
    let unsettled = TableError::Unsettled { regions: vec![region] };
    assert_eq!(row(unsettled), pending(RequestOutcome::NotApplied));
    assert_eq!(row(TableError::SequencerUnreachable { region }), pending(RequestOutcome::Unknown));
}

#[test]
fn an_unconfirmed_quorum_write_has_an_unknown_outcome() {
    let shortfall = Shortfall::default();
    let unmet = RequestError::ConcernUnmet { shortfall, is_leaderless: true, is_idempotent: false };
    assert_eq!(row(unmet), (504, "write_concern_unmet", Retry::No, RequestOutcome::Unknown));
}

/// A region that forwards a request tries another peer after a 503, so that retry must be safe.
#[test]
fn every_code_has_its_own_name_and_a_status_that_fits() {
    for &code in Code::ALL {
        let (status, name, retry, _) = row(Problem::coded(code, String::new()));
        assert_eq!(Code::named(name), code);
        assert_eq!(code.is_unavailable(), status == 503, "{name}");
        assert!(status != 503 || retry == Retry::Later, "{name}");
    }
}

/// No test of the contract provokes these.
#[test]
fn rare_problems_have_their_codes() {
    let cases: [(Problem, &str); 8] = [
        (Problem::BadTokenRequest { detail: String::new() }, "bad_token_request"),
        (TokenError::TooMany.into(), "too_many_tokens"),
        (SubmitError::Refused(WriteRefusal::TooManyTables).into(), "too_many_tables"),
        (SubmitError::Refused(WriteRefusal::TooManyMembers).into(), "too_many_members"),
        (SubmitError::Refused(WriteRefusal::LastMember).into(), "last_member"),
        (SubmitError::ClockAhead.into(), "clock_ahead"),
        (SubmitError::Unreadable { detail: String::new() }.into(), "storage_unreadable"),
        (Problem::Version(EncodeError::Compression), "version_unwritable"),
    ];
    for (problem, code) in cases {
        assert_eq!(problem.entry().code, code);
    }
}
