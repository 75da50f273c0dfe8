//! This module describes the calls on tokens and the audit log.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{OperationSpec, describe, empty, json, json_body};
use super::parameters::AUDIT;
use super::problems::JSON_BODY;
use crate::http::route::{Route, Verb};

pub(super) fn operations() -> Vec<OperationSpec> {
    vec![
        describe(Route::Tokens, "list_tokens", "access")
            .method(Verb::Get)
            .summary("List the cluster's tokens, without their secrets")
            .reply(json(200, "The tokens.", "Tokens")),
        describe(Route::Tokens, "create_token", "access")
            .method(Verb::Post)
            .summary("Issue a token that holds in every region")
            .body(json_body("The token's name, grants and limits.", "TokenRequest"))
            .reply(json(
                201,
                "The token is durable here, and known to every region that answers.",
                "NewToken",
            ))
            .problems(&[JSON_BODY])
            .codes(&[
                Code::BadTokenRequest,
                Code::TooManyTokens,
                Code::UpgradeNeeded,
                Code::StorageFull,
                Code::StorageFailed,
            ]),
        describe(Route::Token, "revoke_token", "access")
            .summary("Revoke a token; a region that is cut off honours it until it hears of that")
            .reply(empty(204, "The token is revoked."))
            .codes(&[Code::NoSuchToken, Code::TooManyTokens, Code::StorageFailed]),
        describe(Route::Explain, "explain_access", "access")
            .summary("Say what a token or a JWT may do, and why a call would be refused")
            .body(json_body("The token and the call. Both are optional.", "ExplainRequest"))
            .reply(json(200, "The grants, the rules' results, and the verdict.", "Explanation"))
            .problems(&[JSON_BODY])
            .codes(&[Code::BadTokenRequest, Code::NoSuchToken]),
        describe(Route::Audit, "list_audit", "access")
            .summary("List the operators' actions in all regions, and their refusals, newest first")
            .parameters(&[&AUDIT])
            .reply(json(200, "A page of entries.", "Audit"))
            .codes(&[
                Code::BadCursor,
                Code::NoSuchMember,
                Code::Overloaded,
                Code::Stopping,
                Code::StorageUnreadable,
            ]),
    ]
}
