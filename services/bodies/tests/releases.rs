//! The bodies read the answers of earlier and of later releases.
//!
//! The answers are built from each release's recorded interface. There `.peer!` marks a field that every answer
//! has, `.peer:string` gives its type, and `.mode=quorum` one of its words.

#![cfg(test)]

use std::fs;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use tombolo_bodies::{
    audit, backups, capacity, conflicts, convergence, events, homes, items, links, members,
    problem, region, resolvers, series, settings, tables, tokens,
};

const RECORDS: &str = "../tombolo/tests/releases";

#[derive(Clone, Copy, PartialEq)]
enum Extent {
    RequiredFields,
    AllFields,
    /// Each object gets an unknown field, and each word is unknown.
    LaterRelease,
}

/// Builds answers from the record of one release.
struct Answers<'a> {
    record: &'a str,
    extent: Extent,
}

impl Answers<'_> {
    /// Returns `None` if the release has no such schema.
    fn of(&self, schema: &str) -> Option<Value> {
        let name = format!("admin.Response.{schema} ");
        Some(self.at(self.record.lines().find(|line| line.contains(&name))?, ""))
    }

    fn at(&self, facts: &str, path: &str) -> Value {
        let stated = |sign: char| {
            facts.split(' ').filter_map(move |fact| fact.strip_prefix(path)?.strip_prefix(sign))
        };
        let mut object = match stated(':').find(|kind| *kind != "null") {
            None | Some("integer" | "number" | "Value") => return json!(1),
            Some("boolean") => return json!(true),
            Some("string") if self.extent == Extent::LaterRelease => return json!("unknown"),
            Some("string") => return json!(stated('=').next_back().unwrap_or("text")),
            Some("array") => return json!([self.at(facts, &format!("{path}[]"))]),
            Some("object") => Map::new(),
            Some(schema) => match self.of(schema).unwrap() {
                Value::Object(fields) => fields,
                word => return word,
            },
        };
        for field in stated('.').filter(|fact| !fact.contains(['!', ':', '='])) {
            let path = format!("{path}.{field}");
            if self.extent != Extent::RequiredFields || facts.contains(&format!(" {path}! ")) {
                object.insert(field.to_owned(), self.at(facts, &path));
            }
        }
        if self.extent == Extent::LaterRelease && path.is_empty() {
            object.insert("unknown".to_owned(), json!([]));
        }
        object.into()
    }
}

#[track_caller]
fn read<T: DeserializeOwned>(answer: &Value) -> T {
    serde_json::from_str(&answer.to_string()).unwrap_or_else(|error| panic!("{error}: {answer}"))
}

/// Reads the answers of every release that has `schema`. Returns the last, which is of a later release.
#[track_caller]
fn check<T: DeserializeOwned>(schema: &str) -> T {
    let mut last = None;
    for release in fs::read_dir(RECORDS).unwrap() {
        let Ok(record) = fs::read_to_string(release.unwrap().path().join("openapi.txt")) else {
            continue;
        };
        for extent in [Extent::RequiredFields, Extent::AllFields, Extent::LaterRelease] {
            let answers = Answers { record: &record, extent };
            if let Some(answer) = answers.of(schema) {
                last = Some(read(&answer));
            }
        }
    }
    last.expect("no release has the schema")
}

#[test]
fn the_answers_of_every_recorded_release_are_read() {
    check::<audit::AuditBody>("Audit");
    check::<backups::BackupBody>("Backup");
    check::<conflicts::HistoryBody<Value>>("History");
    check::<convergence::DigestBody>("Digest");
    check::<convergence::VerificationBody>("Verification");
    check::<convergence::VerificationsBody>("Verifications");
    check::<events::EventsBody>("Events");
    check::<homes::FailoverBody>("Failover");
    check::<items::ChangesBody<items::ChangeBody<Value>>>("Changes");
    for schema in ["ItemWithValue", "ItemWithSiblings", "Operated"] {
        check::<items::ItemBody<Value>>(schema);
    }
    check::<items::PageBody<conflicts::ConflictBody<Value>>>("Conflicts");
    check::<items::PageBody<items::BatchResultBody>>("BatchResults");
    check::<items::PageBody<items::TransactionResultBody>>("TransactionResults");
    check::<items::WrittenBody>("Written");
    check::<links::LinksBody>("Links");
    check::<members::MembersBody>("Members");
    check::<members::PromotionBody>("Promotion");
    check::<problem::ProblemBody>("Problem");
    check::<region::RegionBody>("Region");
    check::<resolvers::RehearsalBody>("Rehearsal");
    check::<resolvers::ResolversBody>("Resolvers");
    check::<series::SeriesBody>("Series");
    check::<settings::SettingsBody>("Settings");
    check::<tables::CountsBody>("Counts");
    check::<tables::IndexesBody>("Indexes");
    check::<tables::TablesBody>("Tables");
    check::<tokens::NewTokenBody>("NewToken");
    check::<tokens::TokensBody>("Tokens");
}

/// 0.2.0 has no record. Of the bodies that it added, only this one has gained a required field since.
#[test]
fn a_stranded_write_of_the_second_release_is_not_void() {
    let write = json!({"key": "k", "change": "a:1", "written_in": "a", "written_at": "noon"});
    assert!(!read::<homes::StrandedWriteBody>(&write).void);
}

#[test]
fn an_unknown_word_never_passes_for_a_healthy_or_familiar_one() {
    assert_eq!(check::<links::LinkBody>("Link").state(), links::LinkState::Down);
    assert!(matches!(check("TableStrategy"), tables::StrategyBody::Unknown(_)));
    assert!(matches!(read(&json!("unknown")), capacity::CapacityLevel::Critical));
    assert!(matches!(read(&json!("unknown")), capacity::CapacityUnit::Count));
}

#[test]
fn the_answer_of_another_server_is_no_empty_report() {
    assert!(serde_json::from_str::<convergence::VerificationBody>("{}").is_err());
    assert!(serde_json::from_str::<problem::ProblemBody>(r#"{"status":502}"#).is_err());
}
