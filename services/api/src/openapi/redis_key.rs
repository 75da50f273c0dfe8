//! This module describes the calls on the elements of a Redis key.

use tombolo_replication::request::ErrorCode as Code;

use super::operations::{OperationSpec, describe, empty, json, json_body};
use super::parameters::{LIMIT, Param, in_query, text};
use super::problems::{
    BEHIND, ITEM_KEY, JSON_BODY, READ_ITEM, TABLE_PATH, UNANSWERED, UNMET, WRITE_ITEM,
};
use crate::http::route::{Route, Verb};

static START: Param = in_query("cursor", "The number of elements to skip.", text);
static FROM: Param = in_query("from", "The field or member at which the page begins.", text);

pub(super) fn operations() -> Vec<OperationSpec> {
    vec![
        describe(Route::RedisKey, "get_redis_key", "items")
            .method(Verb::Get)
            .summary("Read a page of a Redis key's elements")
            .parameters(&[&[&START, &FROM, &LIMIT]])
            .reply(json(200, "The key as this region has it.", "RedisKey"))
            .problems(&[ITEM_KEY, TABLE_PATH, BEHIND, READ_ITEM])
            .codes(&[Code::BadParameter, Code::WrongTypeOperation]),
        describe(Route::RedisKey, "edit_redis_key", "items")
            .method(Verb::Patch)
            .summary("Change one element of a Redis key, or its deadline")
            .body(json_body("Like any Redis command, it also needs the scope `read`.", "RedisEdit"))
            .reply(empty(204, "The key was changed."))
            .problems(&[ITEM_KEY, TABLE_PATH, JSON_BODY, BEHIND, UNANSWERED, UNMET, WRITE_ITEM])
            .codes(&[Code::BadParameter, Code::BadPatch, Code::VersionMismatch])
            .codes(&[Code::WrongTypeOperation, Code::WrongValue]),
    ]
}
