//! This table declares every error code once. Answers, the API reference and the manual all read it.
//!
//! A row has the code's name, its HTTP status, its outcome, its [persistence](Persistence) and its title. Of
//! alternatives such as `422 | 404`, the first is the usual one.
//!
//! The `remedy` goes into answers, so it is plain text that stands alone: it has no link, and names no field of the
//! body. It is left out where the detail says enough. Only docs/reference/errors.md shows `meaning` and `see`, so
//! their links start there. After a change, run `ops/manual/generate`.

use super::declare::error_codes;
use super::{CodeExplanation, CodeRow, Persistence, RequestOutcome};

error_codes! {
    ["Malformed requests"]
    NoSuchRoute("no_such_route", 404, NotApplied, Final, "Unknown path")
        meaning: "No resource has this path on this listener.",
        see: "Check the path and the port. Write a slash in a key as `%2F`."
    MethodNotAllowed("method_not_allowed", 405, NotApplied, Final, "Method not allowed")
        meaning: "The resource does not take this method.",
        see: "Use a method from the `Allow` header."
    PathTooLong("path_too_long", 414, NotApplied, Final, "The path is too long")
        meaning: "The path is too long.",
        remedy: "Shorten the key."
    BadPath("bad_path", 400, NotApplied, Final, "Invalid path")
        meaning: "A name in the path has invalid percent-encoding.",
        remedy: "Percent-encode the name as UTF-8."
    BadTableName("bad_table_name", 400, NotApplied, Final, "Invalid table name")
        meaning: "The table's name is invalid.",
        see: "Follow the [rules for names](../concepts/data-types.md#define-a-table)."
    BadKey("bad_key", 400, NotApplied, Final, "Invalid key")
        meaning: "The key is missing, too long or invalid.",
        see: "See [keys](../build/rest.md#keys)."
    BadParameter("bad_parameter", 400, NotApplied, Final, "Invalid parameter")
        meaning: "A query parameter has an invalid value.",
        see: "Correct the parameter that `detail` names."
    UnknownParameter("unknown_parameter", 400, NotApplied, Final, "Unknown parameter")
        meaning: "The call has no such query parameter.",
        see: "Use one that `detail` lists."
    BadHeader("bad_header", 400, NotApplied, Final, "Invalid header")
        meaning: "A header, such as `If-Match` or `Idempotency-Key`, is invalid.",
        see: "Correct the header that `detail` names."
    BadCursor("bad_cursor", 400, NotApplied, Final, "Invalid cursor")
        meaning: "The cursor is damaged, or belongs to another listing.",
        remedy: "Send the cursor as the last page gave it, or start again without one."
    BadSessionToken("bad_session_token", 400, NotApplied, Final, "Invalid session token")
        meaning: "The session token is damaged, or comes from another cluster, space or secret.",
        remedy: "Start a new session without a session token."
    UnsupportedMediaType("unsupported_media_type", 415, NotApplied, Final, "Unsupported media type")
        meaning: "The body is not declared as JSON, or is compressed.",
        see: "Send it uncompressed, with the `Content-Type` that `detail` names."
    MalformedJson("malformed_json", 400, NotApplied, Final, "Invalid JSON")
        meaning: "The body is not JSON in UTF-8, is nested too deeply, or repeats a field.",
        see: "Correct the body at byte `offset`."
    ValueTooLarge("value_too_large", 413, NotApplied, Final, "The value is too large")
        meaning: "The body, or the item that it would produce, is too large.",
        remedy: "Split the value over several items, or have an operator raise the limit.",
        see: "See the [limits of requests](limits/requests.md)."
    HeadTimeout("head_timeout", 408, NotApplied, Transient, "Timed out reading the headers")
        meaning: "The request line and headers of a connection's first request did not arrive in time.",
        remedy: "Retry the request on a new connection."
    BodyTimeout("body_timeout", 408, NotApplied, Transient, "Timed out reading the body")
        meaning: "The body did not arrive in time.",
        remedy: "Retry the request."
    BodyIncomplete("body_incomplete", 400, NotApplied, Transient, "Incomplete body")
        meaning: "The body ended early, or its chunks are malformed.",
        remedy: "Retry the request."
    BadEntry("bad_entry", 400, NotApplied, Final, "Invalid entry")
        meaning: "The list of a transaction, a batch or a read is malformed, or one of its entries is.",
        see: "Correct the entry at `index`. See [several items](../build/rest.md#several-items-at-once)."
    TooManyEntries("too_many_entries", 422, NotApplied, Final, "Too many entries")
        meaning: "The request has more than 1,000 entries.",
        remedy: "Split the request into several."
    BadPointer("bad_pointer", 422, NotApplied, Final, "Invalid JSON pointer")
        meaning: "A field's name is not a valid JSON pointer.",
        see: "Begin it with `/`. Write `~` as `~0`, and a `/` in a name as `~1`."
    UnknownMember("unknown_member", 422, NotApplied, Final, "Unknown field")
        meaning: "The body has an unknown field.",
        remedy: "Correct the name of the field, or remove it."
    NotSupportedYet("not_supported_yet", 422, NotApplied, Final, "Not supported in this release")
        meaning: "This release lacks the feature.",
        see: "Leave out what `detail` names."

    ["Access"]
    TlsRequired("tls_required", 400, NotApplied, Final, "The port needs TLS")
        meaning: "The request came in plain text to a listener that requires [TLS](../operating/tls.md).",
        remedy: "Revoke any access token that the request carried: it crossed the network unencrypted.",
        see: "Use `https`."
    Unauthenticated("unauthenticated", 401, NotApplied, Final, "A valid token is needed")
        meaning: "The [access token](../operating/security.md#give-each-client-an-access-token) or [JWT](../build/users.md) is missing, invalid, expired or revoked.",
        remedy: "Send a valid token in the header `Authorization: Bearer TOKEN`.",
        see: "Without any, see [locked out](../operating/security.md#recover-a-lost-token)."
    Forbidden("forbidden", 403, NotApplied, Final, "The token does not allow this")
        meaning: "The access token lacks the scope, the table or the key.",
        remedy: "Use a token that allows this call.",
        see: "`detail` names what is missing."
    RuleViolated("rule_violated", 403, NotApplied, Final, "The write breaks a rule")
        meaning: "The JWT may write the key only under [conditions](../build/users.md#check-what-users-write), and the write meets none.",
        see: "Change the write. `detail` names the failed test."
    QuotaExceeded("quota_exceeded", 403, NotApplied, Final, "The quota is used up")
        meaning: "The keys of this prefix have reached their [quota](../build/users.md#limit-storage-with-quotas).",
        remedy: "Delete items, or have an operator raise the quota in the setting `jwt.quotas`."
    RateLimited("rate_limited", 429, NotApplied, Transient, "Too many requests")
        meaning: "The token has reached its [rate](limits/security.md), a user holds its [share of a pool](limits/security.md#shares-of-pools), or too many logins from this address have failed.",
        remedy: "Wait a moment, and retry.",
        see: "`Retry-After` says how long."
    TooManyConnections("too_many_connections", 429, NotApplied, Transient, "Too many connections")
        meaning: "The access token holds its maximum of connections to this region.",
        remedy: "Reuse a connection, or close one."
    JwksUnavailable("jwks_unavailable", 503, NotApplied, Transient, "The identity provider's keys are unavailable")
        meaning: "The region lacks the JWT's key, and cannot read the identity provider's keys. The JWT may be valid.",
        remedy: "Retry. If it lasts, an operator must check the setting `jwt.jwks` and the log."
    BadTokenRequest("bad_token_request", 400, NotApplied, Final, "Invalid token request")
        meaning: "The body of a request for an access token is malformed.",
        see: "Correct what `detail` names."
    NoSuchToken("no_such_token", 404, NotApplied, Final, "Token not found")
        meaning: "The access token's id is malformed or mistyped.",
        see: "Compare it with `tombolo tokens`."
    TooManyTokens("too_many_tokens", 422, NotApplied, Final, "Too many tokens")
        meaning: "The cluster has its [maximum](limits/security.md) of access tokens.",
        remedy: "Revoke unused tokens. Give many clients JWTs instead."

    ["Items and conflicts"]
    NoSuchItem("no_such_item", 404, NotApplied, Final, "Item not found")
        meaning: "This region has no item with that key.",
        see: "If another region has just written it, read with that write's [session](../concepts/consistency.md#read-your-own-writes)."
    VersionMismatch("version_mismatch", 412, NotApplied, Final, "Precondition failed")
        meaning: "The `If-Match` or `If-None-Match` condition failed.",
        remedy: "Read the current state, and decide whether to write again."
    BadPatch("bad_patch", 400, NotApplied, Final, "Invalid patch")
        meaning: "The body of a `PATCH` is not a valid operation.",
        see: "See the [operations of each type](../concepts/data-types.md#operations-of-each-type)."
    WrongTypeOperation("wrong_type_operation", 422, NotApplied, Final, "The table's type does not support the operation")
        meaning: "The table's data type, or the document's field, lacks this operation, or the field still holds a plain value.",
        remedy: "Use an operation that the type supports.",
        see: "See the [operations of each type](../concepts/data-types.md#operations-of-each-type), or [convert the value](../build/documents.md#convert-older-values)."
    WrongValue("wrong_value", 422, NotApplied, Final, "Invalid value for the table's type")
        meaning: "The table's data type cannot hold this value.",
        see: "Send a value of that type."
    CounterOverflow("counter_overflow", 422, NotApplied, Final, "Counter overflow")
        meaning: "The counter would leave its [range](../concepts/data-types.md#numbers).",
        remedy: "Use a smaller step."
    BelowFloor("below_floor", 409, NotApplied, Final, "The counter would go below its floor")
        meaning: "Every region has answered, and the [bounded counter](../concepts/data-types.md#shares) has too little.",
        remedy: "Take less, or increment the counter first."
    AllowanceExhausted("allowance_exhausted", 409, NotApplied, Transient, "The reachable shares are too small")
        meaning: "The rest of the bounded counter is in regions that do not answer. `shares` says how much is where.",
        remedy: "Retry later, or in a region that has enough."
    AlreadyWritten("already_written", 409, NotApplied, Final, "The item exists and cannot be overwritten")
        meaning: "The item of a `first_write_wins` table exists.",
        remedy: "Use another key."
    Immutable("immutable", 422, NotApplied, Final, "Items of a `first_write_wins` table cannot be deleted")
        meaning: "Items of a `first_write_wins` table cannot be deleted.",
        remedy: "Use another resolver for data that you delete."
    TooManySiblings("too_many_siblings", 409, NotApplied, Final, "Too many siblings")
        meaning: "The item has too many concurrent values, or they are too large.",
        remedy: "Read the item, and write one value on the condition of that version.",
        see: "The condition is `If-Match`."
    DuplicateKey("duplicate_key", 422, NotApplied, Final, "The transaction names an item twice")
        meaning: "A transaction names one item twice.",
        remedy: "Join the item's entries into one.",
        see: "`index` names the later entry."
    ExpiryUnsupported("expiry_unsupported", 422, NotApplied, Final, "The table's items cannot expire")
        meaning: "Bounded counters, and items of a `revisions`, `text`, `first_write_wins`, `max` or `min` table, cannot expire. A `redis` table takes no default TTL.",
        remedy: "Leave out the TTL, or use a table with another type or resolver."
    IdempotencyKeyReused("idempotency_key_reused", 422, NotApplied, Final, "The idempotency key was used for a different request")
        meaning: "A different request has used this `Idempotency-Key`.",
        remedy: "Use a new idempotency key for each write."
    TooManyIdempotencyKeys("too_many_idempotency_keys", 429, NotApplied, Transient, "Too many idempotency keys")
        meaning: "During an upgrade, the region has no room for another idempotency key.",
        remedy: "Retry later. An operator can complete the upgrade, or raise the setting `requests.idempotency_bytes_max`.",
        see: "[Completing the upgrade](../operating/upgrade.md#see-that-an-upgrade-is-complete) needs an answer from every member."
    NoSuchConflict("no_such_conflict", 404, NotApplied, Final, "Conflict not found")
        meaning: "This region has no conflict with that id.",
        remedy: "List the conflicts again, and take the id from there."
    AlreadySettled("already_settled", 409, NotApplied, Final, "The conflict is already settled")
        meaning: "The conflict is already restored or dismissed.",
        remedy: "Undo that decision first."
    NotSettled("not_settled", 409, NotApplied, Final, "The conflict is not settled")
        meaning: "The conflict is open, so there is nothing to undo.",
        remedy: "Restore or dismiss the conflict."
    WouldLoseAgain("would_lose_again", 422, NotApplied, Final, "The restored value would lose the conflict again")
        meaning: "The resolver would reject the restored value again.",
        remedy: "Dismiss the conflict."
    TooManyRestores("too_many_restores", 409, NotApplied, Final, "The item has too many restored conflicts")
        meaning: "The item has `items.conflicts_max` restored conflicts that can still be undone.",
        remedy: "Write the value instead of restoring it. A write of a restored element or field makes its restore final, and makes room."
    NotUndoable("not_undoable", 422, NotApplied, Final, "The restore cannot be undone")
        meaning: "The resolver keeps the restored value, as `max` and `min` do.",
        remedy: "Delete the item, and write the value that you want."
    Refused("refused", 422, NotApplied, Final, "Refused")
        meaning: "No other code fits, as when the cluster has too many [incarnations](../operating/members.md#incarnations).",
        see: "Read `detail`."

    ["Indexes and the change feed"]
    NoSuchIndex("no_such_index", 404, NotApplied, Final, "Index not found")
        meaning: "The table has no index of that name.",
        remedy: "Check the name against the table's definition, or add the index to the table.",
        see: "`GET /v1/tables/{table}/indexes` lists the indexes."
    IndexBuilding("index_building", 503, NotApplied, Transient, "The index is being built")
        meaning: "This region is still building the index.",
        remedy: "Retry, or ask another region. The list of indexes shows the progress."
    FilterTooCostly("filter_too_costly", 422, NotApplied, Final, "The filter is too costly")
        meaning: "The filter needs too many steps for one item. `detail` names the key, and the place in the selector.",
        remedy: "Simplify that test, or put a test before it that excludes the item."
    BadPosition("bad_position", 400, NotApplied, Final, "Invalid position")
        meaning: "The feed's position is damaged.",
        see: "Send `next`, or a scan's `position`, unchanged."
    PositionExpired("position_expired", 410, NotApplied, Final, "The changes since that position are no longer kept")
        meaning: "This region no longer has all changes since the position, or the position includes changes that were lost, or that a failover of one of its tables has stranded.",
        remedy: "Scan the table again, and follow the feed from the position of the scan's first page."

    ["Consistency"]
    StaleReplica("stale_replica", 503, NotApplied, Transient, "The region's data is too stale for the request")
        meaning: "No reachable region is as fresh as the session or `max_staleness_ms` requires.",
        remedy: "Retry, allow a longer wait, or read at a weaker level.",
        see: "`wait_ms` sets the wait. See the [read levels](../concepts/consistency.md#choose-a-read-level)."
    StrongNeedsHome("strong_needs_home", 422, NotApplied, Final, "The table has no home region")
        meaning: "A `strong` read or a failover needs a `leader_follower` table.",
        remedy: "Read at the level `quorum`, or give the table a home region.",
        see: "See [change a strategy](../concepts/strategies.md#change-a-strategy)."
    WriteConcernTooLarge("write_concern_too_large", 422, NotApplied, Final, "More regions requested than the cluster has")
        meaning: "`w` exceeds the number of regions.",
        see: "Lower `w`."
    ReadQuorumTooLarge("read_quorum_too_large", 422, NotApplied, Final, "More regions requested than the cluster has")
        meaning: "`r` exceeds the number of regions.",
        see: "Lower `r`."
    HomeUnavailable("home_unavailable", 503, NotApplied, Transient, "The table's home region is unavailable")
        meaning: "The table's home is unreachable, unconfirmed or still taking over.",
        remedy: "Retry. If it lasts, an operator must start the home region, or fail the table over.",
        see: "Another region may still reach the home. See [failover](../operating/failover.md)."
    QuorumUnavailable("quorum_unavailable", 503, NotApplied, Transient, "Quorum not reached")
        meaning: "Too few regions answered a read, or the read before a quorum write.",
        remedy: "Retry, or ask for fewer regions. If it lasts, an operator must bring the missing regions back.",
        see: "`r` sets the number, and `causes` has the reason for each region."
    ClaimUndecided("claim_undecided", 503, NotApplied, Transient, "No majority can check the global condition")
        meaning: "A global claim reached no majority, or no leader of the [agreement](../operating/members.md#consensus-the-raft-group), the consensus group. Or the key is taken, and a former leader that may hold a [rival claim](../concepts/strategies.md#unique-keys-global-claims) is silent.",
        remedy: "Retry when the missing regions are reachable.",
        see: "A claim needs a majority, and the region that `detail` names."
    WriteConcernUnmet("write_concern_unmet", 504, AppliedLocally | Unknown, Final, "Too few regions confirmed the write in time")
        meaning: "Too few regions confirmed the write in time. It stays, unless a failover [voids](../operating/failover.md#discarded-writes) it. The outcome is `unknown` for quorum tables and claims.",
        remedy: "A plain retry can apply the write twice. Send such writes with an idempotency key, and retry with the same key.",
        see: "A retry with the same `Idempotency-Key` waits again."
    ForwardUnanswered("forward_unanswered", 504, Unknown, Final, "The forwarded request was not answered")
        meaning: "The write was forwarded to another region or [node](../operating/postgres.md#failures), which did not answer.",
        remedy: "Read the item to learn the outcome. A retry is safe only with the same idempotency key."

    ["Tables"]
    NoSuchTable("no_such_table", 404, NotApplied, Final, "Table not found")
        meaning: "The table does not exist.",
        remedy: "Check the name, or define the table."
    TableExists("table_exists", 409, NotApplied, Final, "The table exists with a different definition")
        meaning: "A table of that name has a different definition. The answer lists the [differences](../build/documents.md#keep-the-definitions-with-your-code).",
        see: "Alter it with `PATCH` or `tombolo tables apply`, or choose another name."
    TooManyTables("too_many_tables", 422, NotApplied, Final, "Too many tables")
        meaning: "The cluster has its maximum of tables.",
        remedy: "Drop a table."
    BadDefinition("bad_definition", 400, NotApplied, Final, "Invalid table definition")
        meaning: "The definition is malformed, or has an unknown value.",
        see: "Correct what `detail` names."
    FixedMember("fixed_member", 422, NotApplied, Final, "The field cannot be changed")
        meaning: "That field of a table, such as its type or a declaration, cannot be changed.",
        remedy: "Define a new table, and copy the items into it.",
        see: "See [loading files](../use-with/migrate.md)."
    ResolverMismatch("resolver_mismatch", 422, NotApplied, Final, "The table's type does not support the resolver")
        meaning: "The resolver belongs to another data type.",
        see: "Use one that `detail` lists."
    FieldsMismatch("fields_mismatch", 422, NotApplied, Final, "The table's type does not support fields")
        meaning: "The data type has no fields.",
        see: "Remove `fields`."
    SchemaMismatch("schema_mismatch", 422, NotApplied, Final, "The table cannot have these fields or indexes")
        meaning: "The data type or the resolver `custom` has no indexes, or `fields` or `indexes` exceed a [limit](limits/cluster.md).",
        see: "Correct the field that `detail` names."
    RegionsMismatch("regions_mismatch", 422, NotApplied, Final, "Invalid regions")
        meaning: "The call names a region that is not a member, names one twice, or names none.",
        see: "Compare it with `tombolo members`."
    StrategyMismatch("strategy_mismatch", 422, NotApplied, Final, "Invalid strategy for this request")
        meaning: "An option is out of range, or does not fit the table's strategy or type. The tables of a transaction do not share a strategy or a group.",
        see: "See [strategies](../concepts/strategies.md)."
    BadHome("bad_home", 400, NotApplied, Final, "Invalid failover request")
        meaning: "The body of a failover is malformed.",
        see: "See [its fields](../operating/failover.md#move-a-leader-for-maintenance)."
    BadResolver("bad_resolver", 422, NotApplied, Final, "Invalid resolver")
        meaning: "The name or the source of a [custom resolver](../concepts/conflicts.md#write-a-custom-resolver) is invalid.",
        see: "Correct the source at `line`."
    NoSuchResolver("no_such_resolver", 422 | 404, NotApplied, Final, "Resolver not found")
        meaning: "No custom resolver has the name in the path (404), or the name in `function` (422).",
        remedy: "Install a function before a table names it.",
        see: "`GET /v1/resolvers` lists the functions."
    ResolverInUse("resolver_in_use", 409, NotApplied, Final, "A table uses the resolver")
        meaning: "A table uses the custom resolver.",
        remedy: "Drop the table, or give it another function."
    TooManyResolvers("too_many_resolvers", 422, NotApplied, Final, "Too many resolvers")
        meaning: "The cluster has its maximum of custom resolvers.",
        remedy: "Delete a resolver that no table uses."
    DefinitionPending("definition_pending", 503, NotApplied | AppliedLocally | Unknown, Transient, "The table change is not confirmed by every region")
        meaning: "Not every member has confirmed the change. With `applied_locally` it is already in effect. A `warning` names a guarantee that does not hold yet.",
        remedy: "Retry when the missing regions are reachable.",
        see: "`regions` names them."
    UpgradeNeeded("upgrade_needed", 503, NotApplied, Transient, "A member runs an earlier release")
        meaning: "The call needs a feature that a member's release lacks.",
        remedy: "An operator must upgrade the regions that run an earlier release.",
        see: "`regions` names them. See [upgrade](../operating/upgrade.md)."
    SettingsDiffer("settings_differ", 409, NotApplied, Final, "The regions' cluster settings differ")
        meaning: "Two regions disagree on the first entry of `cluster.regions`.",
        remedy: "Correct the setting `cluster.regions`, and restart that region.",
        see: "See the [settings](settings.md)."

    ["Spaces"]
    NoSuchSpace("no_such_space", 404, NotApplied, Final, "Space not found")
        meaning: "No space has that name.",
        see: "Compare it with `tombolo spaces`."
    BadSpace("bad_space", 400, NotApplied, Final, "Invalid space")
        meaning: "The name or the body is malformed, or the call would change `default`.",
        see: "See [the fields](../concepts/spaces.md#create-a-space)."
    SpaceConflict("space_conflict", 409, NotApplied, Final, "A space needs another step first")
        meaning: "The change would leave a space without its data, names a region that is still leaving, or removes a member that a space needs.",
        see: "Take the step that `detail` names. See [the rules](../operating/change-a-space.md#remove-a-region-from-a-space)."
    TooManySpaces("too_many_spaces", 422, NotApplied, Final, "Too many spaces")
        meaning: "The cluster has its maximum of spaces, or the region's memory bound or its open files allow no more.",
        see: "Drop a space, or do what `detail` names."

    ["Members, links and backups"]
    BadMember("bad_member", 400, NotApplied, Final, "Invalid member")
        meaning: "The new member's name or address is invalid.",
        see: "Correct what `detail` names."
    MemberExists("member_exists", 409, NotApplied, Final, "The member exists with a different address")
        meaning: "The region is a member with another address.",
        see: "See [changing an address](../operating/members.md#change-a-regions-address)."
    TooManyMembers("too_many_members", 422, NotApplied, Final, "Too many members")
        meaning: "The cluster has its maximum of members.",
        remedy: "Remove a member."
    NoSuchMember("no_such_member", 404, NotApplied, Final, "Member not found")
        meaning: "No member has that name.",
        remedy: "`tombolo members` lists the members."
    LastMember("last_member", 409, NotApplied, Final, "The last member cannot be removed")
        meaning: "The only member cannot be removed.",
        remedy: "Stop the region instead."
    AskedToLeave("asked_to_leave", 409, NotApplied, Final, "A region cannot remove itself")
        meaning: "A region cannot remove itself.",
        see: "Send the call to a member that stays."
    MembershipPending("membership_pending", 503, NotApplied | AppliedLocally | Unknown, Transient, "The membership change is not confirmed by every member")
        meaning: "Not every member has confirmed the change.",
        remedy: "Retry when the missing regions are reachable.",
        see: "`regions` names them. If they are gone for good, [remove them as lost](../operating/members.md#remove-a-lost-region)."
    NoSuchPeer("no_such_peer", 404, NotApplied, Final, "Peer not found")
        meaning: "This region has no link to that name.",
        remedy: "`tombolo links` lists the peers. A region has no link to itself."
    VerifyRunning("verify_running", 409, NotApplied, Transient, "Another verification is running")
        meaning: "A comparison of `tombolo verify` is already running.",
        remedy: "Retry when it has ended."
    BadBackup("bad_backup", 400, NotApplied, Final, "Invalid backup request")
        meaning: "The body of a backup call is malformed.",
        see: "Send `{\"path\":\"/…\"}`."
    BackupsNotConfigured("backups_not_configured", 422, NotApplied, Final, "Backups are not configured")
        meaning: "`backup.directory` is not set.",
        remedy: "Set `backup.directory`, and restart the region."
    BackupPathRefused("backup_path_refused", 422, NotApplied, Final, "Invalid backup path")
        meaning: "The path is outside `backup.directory`, or cannot be written.",
        see: "Choose a new directory below it."
    BackupPathTaken("backup_path_taken", 409, NotApplied, Final, "The backup directory is not empty")
        meaning: "The path is in use.",
        remedy: "Choose a new directory."
    BackupRunning("backup_running", 409, NotApplied, Transient, "Another backup is running")
        meaning: "Another backup is running.",
        remedy: "Retry when it has ended."
    BackupFailed("backup_failed", 500, NotApplied, Transient, "The backup failed")
        meaning: "The backup could not be written.",
        remedy: "Mend the cause, and retry."
    OutsideSpace("outside_space", 421, NotApplied, Final, "The region is outside the space")
        meaning: "The space refuses requests through [other regions](../concepts/spaces.md#regions-outside-the-space) than its members.",
        see: "Send the request to a region in `members`; `urls` has their addresses."
    ForeignHost("foreign_host", 403, NotApplied, Final, "Host not allowed")
        meaning: "The `Host` header does not name the admin listener.",
        see: "Use its address, or add the name to `admin.hosts_allowed`."
    ForeignOrigin("foreign_origin", 403, NotApplied, Final, "Origin not allowed")
        meaning: "A web page sent the request, and its [origin is not allowed](../build/rest.md#allow-web-pages-cors).",
        see: "Add the origin to `http.cors_allow_origins`. At the admin listener, use the console or the command line, or add the console's name to `admin.hosts_allowed`."

    ["The region's state"]
    Starting("starting", 503, NotApplied, Transient, "The region is starting")
        meaning: "The region is starting, or no reachable [node](../operating/postgres.md#failures) holds its lease.",
        remedy: "Retry, or ask another region."
    CatchingUp("catching_up", 503, NotApplied, Transient, "The region is copying a snapshot")
        meaning: "The region is copying a peer's data, [began empty](../operating/disks.md#while-a-region-catches-up) and waits for its peers, or must first hear their revocations of tokens.",
        remedy: "Retry, or ask another region. In a new cluster, start all founding regions."
    Stopping("stopping", 503, NotApplied, Transient, "The region is stopping")
        meaning: "The region is shutting down.",
        remedy: "Ask another region."
    NotReady("not_ready", 503, NotApplied, Transient, "The region is not ready")
        meaning: "The region takes no writes, so `/readyz` fails. A write gets this code if a member refuses the region's writes, or after too many restarts during an outage. Reads get it too if the region cannot undo writes that a failover discarded.",
        remedy: "Use another region. `tombolo doctor` shows an operator the cause.",
        see: "See [a region that is not ready](../alerts/region-not-ready.md)."
    SpaceUnavailable("space_unavailable", 503, NotApplied, Transient, "The space is unavailable")
        meaning: "This region's copy of the space is starting or has failed, or the region reaches no member.",
        remedy: "Retry, or ask another region of the space. `tombolo spaces` shows its state."
    Overloaded("overloaded", 503, NotApplied, Transient, "The region is overloaded")
        meaning: "A queue is full, the region has no free file descriptor, or a document has too many [replaced attachments](../use-with/pouchdb.md#storage).",
        remedy: "Wait a moment, and retry.",
        see: "`Retry-After` says how long. If it lasts, see [overload](../alerts/overloaded.md)."
    NotAMember("not_a_member", 409, NotApplied, Final, "The region was removed from its cluster")
        meaning: "The region was removed from its cluster.",
        remedy: "Write to a region that is still a member."
    ClockAhead("clock_ahead", 503, NotApplied, Transient, "The region's clock is too far ahead")
        meaning: "The region's clock is far ahead. Only a region that has not been [upgraded](../operating/upgrade.md) sends this.",
        remedy: "Write to another region. An operator must correct this region's clock.",
        see: "See [a wrong clock](../operating/troubleshooting.md#a-wrong-clock)."
    StorageFull("storage_full", 507, NotApplied, Transient, "The region's disk is full")
        meaning: "The disk is full, or only the [reserve](../build/users.md#the-disk-reserve) is left that users may not fill.",
        remedy: "Write to another region. An operator must free space on this disk.",
        see: "See [a full disk](../operating/disks.md#free-a-full-disk)."
    TableFull("table_full", 507, NotApplied, Final, "The table is full")
        meaning: "The keys without a TTL exceed the `bytes_max` of a table with [`volatile-lru`](../use-with/redis-cache.md#keep-the-keys-without-a-ttl).",
        remedy: "Delete keys, give them a TTL, or raise the bound."
    StorageUnavailable("storage_unavailable", 503, NotApplied, Transient, "The region's database is unavailable")
        meaning: "The region's database is unreachable, or no node holds its lease. `detail` has the cause.",
        remedy: "Retry, or ask another region."
    StorageUnreadable("storage_unreadable", 500, NotApplied, Transient, "Stored data cannot be read")
        meaning: "Stored data cannot be read.",
        remedy: "Ask another region. An operator must check this region's log and disk.",
        see: "See [a damaged directory](../operating/disks.md#replace-a-damaged-directory)."
    StorageFailed("storage_failed", 500, Unknown, Final, "Storage error; the outcome is unknown")
        meaning: "The region failed while it wrote.",
        remedy: "Check the region's log. A retry is safe only with the same idempotency key."
    VersionUnwritable("version_unwritable", 500, Unknown, Final, "Storage error; the outcome is unknown")
        meaning: "The item's version could not be encoded for the answer.",
        remedy: "Report it as a bug. A write may have been applied."
}
