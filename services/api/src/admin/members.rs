//! These handlers list, add and remove the cluster's members.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde_json::{Map, Value};
use tombolo_bodies::members::{LossBody, MemberBody, MembersBody, RemovedMemberBody, TransferBody};
use tombolo_causality::{CollectFew as _, RegionId, VersionVector};
use tombolo_findings::needs_every_member;
use tombolo_region::{MemberAnswer, MembershipReport};
use tombolo_replication::state_transfer::TransferProgress;
use tombolo_replication::{Loss, MemberAddress, MemberCommand};
use tombolo_settings::PeerAddress;

use crate::admin::agreement::{agreement_body, names};
use crate::http::reply::with_warnings;
use crate::http::rfc3339;
use crate::problem::{Problem, excerpt};
use crate::request::ApiRequest;
use crate::request::context::ApiContext;
use crate::request::definition::strategy::strategy_body;

/// The most tables that a warning names. It must fit a header.
const NAMED_TABLES_MAX: usize = 50;

fn transfer_body(
    TransferProgress { donor, phase, done, total, left_ms }: TransferProgress,
) -> TransferBody {
    TransferBody { donor: donor.to_string(), phase: phase.name().to_owned(), done, total, left_ms }
}

pub(super) fn loss_body(Loss { at_ms, region, cause }: Loss, last: &VersionVector) -> LossBody {
    LossBody {
        region: region.to_string(),
        cause: cause.name().to_owned(),
        at: rfc3339::text(at_ms),
        last: last.iter().map(|(replica, seq)| (replica.to_string(), seq)).collect_few(),
    }
}

/// Answers `GET /v1/members`.
pub(crate) fn list(cx: &ApiContext) -> HttpResponse {
    let MembershipReport { members, unconfirmed, left } = cx.region.cluster().membership_report();
    let orderer = members.sequencer().unwrap_or(cx.region.name());
    let removed =
        members.removed().iter().zip(left).map(|(removed, (unconfirmed, convergence))| {
            let ends = convergence.last_seqs.into_iter();
            RemovedMemberBody {
                region: removed.region.to_string(),
                unconfirmed_by: names(&unconfirmed),
                last: ends.map(|(replica, seq)| (replica.to_string(), seq)).collect_few(),
                behind: names(&convergence.behind),
            }
        });
    let listed =
        members.listed().iter().zip(&unconfirmed).map(|(member, unconfirmed)| MemberBody {
            region: member.region.to_string(),
            replication: member.address.as_str().to_owned(),
            transfer: cx.region.cluster().transfer_progress(member.region).map(transfer_body),
            unconfirmed_by: names(unconfirmed),
            joining: members.is_joining(member.region),
            warnings: Vec::new(),
        });
    let protocol = cx.region.data().view().catalog().protocol();
    let losses = cx.region.cluster().losses();
    let body = MembersBody {
        epoch: members.epoch(),
        orderer: orderer.to_string(),
        members: listed.collect(),
        removed: removed.collect(),
        losses: losses.as_slice().iter().map(|it| loss_body(it.loss, &it.last)).collect(),
        agreement: agreement_body(&cx.region.cluster().agreement()),
        protocol: (protocol > 0).then_some(protocol),
        warnings: fragile_tables(cx).into_iter().collect(),
    };
    cx.responses.serialize(StatusCode::OK, &body)
}

/// Answers `POST /v1/members`. Adding a member again changes nothing but a joining region's address.
pub(crate) async fn add(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let (region, address) = parse(request.json(cx).await?.as_str())?;
    let replication = address.as_str().to_owned();
    request.note("region", region.as_str());
    request.note("replication", &replication);
    let was_joining = cx.region.cluster().members().is_joining(region);
    let status =
        match cx.region.cluster().call_members(MemberCommand::Add { region, address }).await? {
            MemberAnswer::Changed if !was_joining => StatusCode::CREATED,
            MemberAnswer::Changed | MemberAnswer::Unchanged => StatusCode::OK,
        };
    let unanswered = match replication.parse() {
        Ok(address) if region != cx.region.name() => {
            cx.region.cluster().check_address(region, &address).await
        }
        _ => None,
    };
    let joining = cx.region.cluster().members().is_joining(region);
    let remedy = if joining { "repeat the call with the right address" } else { "remove it" };
    let unanswered = unanswered.map(|cause| format!("{cause}; start {region} there, or {remedy}"));
    let warnings: Vec<_> = unanswered.into_iter().chain(fragile_tables(cx)).collect();
    let transfer = cx.region.cluster().transfer_progress(region).map(transfer_body);
    let region = region.to_string();
    let member =
        MemberBody { region, replication, unconfirmed_by: Vec::new(), joining, transfer, warnings };
    Ok(with_warnings(cx.responses.serialize(status, &member), &member.warnings))
}

/// Answers `DELETE /v1/members/{region}`. Removing a region again changes nothing.
pub(crate) async fn remove(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let name = request.name()?;
    let region = RegionId::new(&name).ok();
    let region = region.ok_or_else(|| Problem::NoSuchMember { name: excerpt(&name) })?;
    let is_lost = request.query().flag("lost")?;
    let weakened = cx.region.cluster().remove_member(region, is_lost).await?;
    let weakened = weakened.map(|warning| warning.to_string());
    let warnings: Vec<_> = fragile_tables(cx).into_iter().chain(weakened).collect();
    Ok(with_warnings(cx.responses.no_content(), &warnings))
}

/// Warns of the tables whose fixed numbers need every member, once the joining ones count.
fn fragile_tables(cx: &ApiContext) -> Option<String> {
    let view = cx.region.data().view();
    let members = cx.region.cluster().members().listed().len();
    let witnesses = cx.region.cluster().agreement().witnesses.len();
    let fragile = view.catalog().iter().filter(|table| {
        needs_every_member(&strategy_body(table.shape.strategy, members), members, witnesses)
    });
    describe_fragile(&fragile.map(|table| table.name.as_str()).collect::<Vec<_>>(), members)
}

fn describe_fragile(tables: &[&str], members: usize) -> Option<String> {
    let (named, more) = tables.split_at(tables.len().min(NAMED_TABLES_MAX));
    let more = if more.is_empty() { String::new() } else { format!(" and {} more", more.len()) };
    (!named.is_empty()).then(|| {
        format!(
            "these tables have a fixed quorum that needs all {members} members, so they fail if one is \
             down: {}{more}; `tombolo doctor` names the remedy",
            named.join(", ")
        )
    })
}

/// Parses a new member's name and address. Refuses other fields.
fn parse(text: &str) -> Result<(RegionId, MemberAddress), Problem> {
    let bad = |detail: &str| Problem::BadMember { detail: detail.to_owned() };
    let members: Map<String, Value> =
        serde_json::from_str(text).map_err(|_| bad("expected a JSON object"))?;
    if let Some(name) = members.keys().find(|name| *name != "region" && *name != "replication") {
        return Err(Problem::UnknownMember { name: excerpt(name) });
    }
    let text_of = |name: &str| members.get(name).and_then(Value::as_str);
    let region = text_of("region").ok_or_else(|| bad("`region` must be a string"))?;
    let region = RegionId::new(region).map_err(|error| bad(&error.to_string()))?;
    let address = text_of("replication").ok_or_else(|| bad("`replication` must be a string"))?;
    let parsed: PeerAddress = address.parse().map_err(|error| bad(&format!("{error}")))?;
    if parsed.port() == 0 {
        return Err(bad("the port of `replication` must not be 0"));
    }
    let address = MemberAddress::new(&parsed.to_string()).map_err(|error| bad(&error.to_string()));
    Ok((region, address?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_has_a_name_and_an_address_that_can_be_dialled() {
        let (region, address) =
            parse(r#"{"region":"ap-south","replication":"[::1]:7403"}"#).unwrap();
        assert_eq!((region.as_str(), address.as_str()), ("ap-south", "[::1]:7403"));
    }

    #[test]
    fn a_warning_names_a_bounded_number_of_tables() {
        assert_eq!(describe_fragile(&[], 3), None);
        let warning = describe_fragile(&["t1"; NAMED_TABLES_MAX + 2], 3).unwrap();
        assert_eq!(warning.matches("t1").count(), NAMED_TABLES_MAX);
        assert!(warning.contains("t1 and 2 more;"), "{warning}");
    }

    #[test]
    fn a_malformed_member_is_refused() {
        let bad = [
            "[]",
            r#"{"region":"a"}"#,
            r#"{"replication":"a:1"}"#,
            r#"{"region":"A","replication":"a:1"}"#,
            r#"{"region":"a","replication":"a"}"#,
            r#"{"region":"a","replication":"a:0"}"#,
            r#"{"region":"a","replication":1}"#,
        ];
        for text in bad {
            let refused = parse(text).unwrap_err();
            assert!(matches!(refused, Problem::BadMember { .. }), "{text}: {refused:?}");
        }
        let unknown = parse(r#"{"region":"a","replication":"a:1","weight":2}"#).unwrap_err();
        assert!(matches!(unknown, Problem::UnknownMember { name } if name == "weight"));
    }
}
