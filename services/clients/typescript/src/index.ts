// A client for Tombolo, a geo-replicated store. Begin with `Client`.

export { Client } from "./client.js";
export {
    BatchInterrupted,
    ConditionFailed,
    OutcomeUnknown,
    PositionExpired,
    Refused,
    TomboloError,
    Unreachable,
} from "./errors.js";
export type * from "./shapes.js";
