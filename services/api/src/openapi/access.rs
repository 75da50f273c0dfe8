//! This module describes the calls on tokens and the audit log.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{OperationSpec, ResponseSpec, json, json_body, read};
use super::parameters::{AUDIT, TOKEN};
use super::problems::JSON_BODY;
use crate::http::route::{Route, Verb};

pub(super) static OPERATIONS: [OperationSpec; 4] = [
    read(
        Route::Tokens,
        "list_tokens",
        "access",
        "List the cluster's tokens, without their secrets",
        &[json(200, "The tokens.", "Tokens")],
        &[],
    ),
    OperationSpec {
        verb: Verb::Post,
        body: Some(json_body("The token's name, grant and limits.", "TokenRequest")),
        ..read(
            Route::Tokens,
            "create_token",
            "access",
            "Issue a token that holds in every region",
            &[json(
                201,
                "The token is durable here, and known to every region that answers.",
                "NewToken",
            )],
            &[
                JSON_BODY,
                &[
                    Code::BadTokenRequest,
                    Code::TooManyTokens,
                    Code::UpgradeNeeded,
                    Code::StorageFull,
                    Code::StorageFailed,
                ],
            ],
        )
    },
    OperationSpec {
        verb: Verb::Delete,
        parameters: &[&[&TOKEN]],
        ..read(
            Route::Token,
            "revoke_token",
            "access",
            "Revoke a token; a region that is cut off honours it until it hears of that",
            &[ResponseSpec {
                status: 204,
                meaning: "The token is revoked.",
                body: None,
                headers: &[],
            }],
            &[&[Code::NoSuchToken, Code::TooManyTokens, Code::StorageFailed]],
        )
    },
    OperationSpec {
        parameters: &[&AUDIT],
        ..read(
            Route::Audit,
            "list_audit",
            "access",
            "List the operators' actions in all regions, and their refusals, newest first",
            &[json(200, "A page of entries.", "Audit")],
            &[&[
                Code::BadCursor,
                Code::NoSuchMember,
                Code::Overloaded,
                Code::Stopping,
                Code::StorageUnreadable,
            ]],
        )
    },
];
