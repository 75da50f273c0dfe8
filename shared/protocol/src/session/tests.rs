//! These tests cover valid, invalid and oversized tokens.

use proptest::collection::vec;
use proptest::prelude::*;
use tombolo_causality::{Dot, Incarnation, RegionId};

use super::*;

fn key() -> SessionKey {
    SessionKey::derive("prod", "")
}

fn replica(nth: u64) -> ReplicaId {
    ReplicaId::new(RegionId::new("ap-southeast").unwrap(), Incarnation(u64::MAX - nth))
}

fn upto(replicas: u64, seq: u64) -> VersionVector {
    (0..replicas).map(|nth| (replica(nth), seq)).collect()
}

fn encode(session: &Session) -> SessionToken {
    encode_session(&key(), session, || unreachable!("it has room")).unwrap()
}

/// Returns `session` as a token without ids gives it.
fn decoded(mut session: Session) -> Session {
    session.set_tags(StartTags::without_ids(&session.seen()));
    session
}

fn vectors() -> impl Strategy<Value = VersionVector> {
    vec((0..6_u64, any::<u64>()), 0..6)
        .prop_map(|entries| entries.into_iter().map(|(nth, seq)| (replica(nth), seq)).collect())
}

proptest! {
    #[test]
    fn a_session_round_trips(written in vectors(), read in vectors()) {
        let session = Session::from_parts(written, read);
        let token = encode(&session);
        prop_assert_eq!(token.dropped, 0);
        prop_assert!(token.text.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_".contains(&b)));
        prop_assert_eq!(decode_session(&key(), token.text.as_bytes()), Ok(decoded(session)));
    }

    #[test]
    fn arbitrary_bytes_are_refused(bytes in vec(any::<u8>(), 0..200)) {
        prop_assert!(decode_session(&key(), &bytes).is_err());
        prop_assert!(decode_session(&key(), URL_SAFE_NO_PAD.encode(bytes).as_bytes()).is_err());
    }
}

#[test]
fn a_token_with_one_changed_character_is_refused() {
    let token = encode(&Session::from_parts(upto(1, 7), upto(2, 9))).text;
    for at in 0..token.len() {
        let mut damaged = token.clone().into_bytes();
        damaged[at] = if damaged[at] == b'A' { b'B' } else { b'A' };
        // Changing only the last character's padding bits must also fail.
        assert_eq!(decode_session(&key(), &damaged), Err(SessionTokenError::Damaged), "{at}");
    }
    assert_eq!(decode_session(&key(), b""), Err(SessionTokenError::Damaged));
    assert_eq!(
        decode_session(&key(), &token.as_bytes()[..token.len() - 1]),
        Err(SessionTokenError::Damaged)
    );
}

#[test]
fn another_cluster_or_another_secret_is_another_key() {
    let token = encode(&Session::from_parts(upto(1, 7), upto(2, 9))).text;
    for (cluster, secret) in [("test", ""), ("prod", "s"), ("pro", "d"), ("", "prod")] {
        let key = SessionKey::derive(cluster, secret);
        assert_eq!(decode_session(&key, token.as_bytes()), Err(SessionTokenError::Damaged));
    }
}

#[test]
fn authentic_tokens_are_still_validated() {
    let sealed = |plain: &[u8]| {
        let tag = key().tag(plain);
        decode_session(&key(), URL_SAFE_NO_PAD.encode([plain, &tag].concat()).as_bytes())
    };
    let version = DecodeError::UnknownVersion { what: WHAT, version: 3 };
    assert_eq!(sealed(&[3, 0]), Err(version.into()));
    assert_eq!(sealed(&[1, 0]), Ok(Session::new()));
    assert_eq!(sealed(&[]), Err(DecodeError::EndsEarly.into()));
    assert_eq!(sealed(&[1, 0, 0]), Err(DecodeError::Trailing { what: WHAT, bytes: 1 }.into()));
    let malformed = Err(DecodeError::Malformed { what: WHAT }.into());
    let entries = |entries: &[EntryV1]| sealed(&append(WHAT, vec![VERSION], &entries).unwrap());
    assert_eq!(entries(&[(replica(0), 0, 0)]), malformed);
    assert_eq!(entries(&[(replica(0), 1, 0), (replica(1), 1, 0)]), malformed);
    assert_eq!(entries(&[(replica(0), 1, 0), (replica(0), 1, 0)]), malformed);
}

#[test]
fn a_text_longer_than_any_token_is_not_even_decoded() {
    let text = "A".repeat(TOKEN_BYTES_MAX + 1);
    let refused = SessionTokenError::TooLong { actual: TOKEN_BYTES_MAX + 1 };
    assert_eq!(decode_session(&key(), text.as_bytes()), Err(refused));
}

#[test]
fn an_oversized_session_first_folds_writes_into_reads() {
    let max = u64::MAX;
    let session = Session::from_parts(upto(38, max), upto(38, max - 1));
    let token = encode(&session);
    assert!(token.text.len() <= TOKEN_BYTES_MAX && token.dropped == 0);
    let merged = Session::from_parts(VersionVector::new(), upto(38, max));
    assert_eq!(decode_session(&key(), token.text.as_bytes()), Ok(decoded(merged)));
}

#[test]
fn an_oversized_session_omits_changes_held_everywhere() {
    let mut session = Session::from_parts(VersionVector::new(), upto(100, 5));
    session.record_write(Dot::new(replica(3), 6));
    let token = encode_session(&key(), &session, || upto(100, 5)).unwrap();
    assert_eq!(token.dropped, 0);
    let left = [(replica(3), 6)].into_iter().collect();
    let left = Session::from_parts(VersionVector::new(), left);
    assert_eq!(decode_session(&key(), token.text.as_bytes()), Ok(decoded(left)));
}

#[test]
fn dropped_replicas_are_counted() {
    let session = Session::from_parts(VersionVector::new(), upto(100, 5));
    let token = encode_session(&key(), &session, VersionVector::new).unwrap();
    assert!(token.text.len() <= TOKEN_BYTES_MAX);
    let left = decode_session(&key(), token.text.as_bytes()).unwrap();
    assert_eq!(left.read().len() + token.dropped, 100);
    assert!(left.read().len() > 40);
}
