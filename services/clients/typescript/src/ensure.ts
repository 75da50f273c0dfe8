// This module brings a table up to a definition. Only the region knows which changes are safe: its refusal of the
// definition lists the differences, with the patch that makes the safe ones. A token that may not change the table
// gets the differences too, so it succeeds if none needs a change.

import { tablePath } from "./attempt.js";
import type { Cluster } from "./cluster.js";
import { OutcomeUnknown, Refused } from "./errors.js";
import { readCall, tableCall } from "./requests.js";
import type { Definition, Difference, Problem, Table } from "./shapes.js";

/** Another client may change the table between the refusal and the patch. */
const ATTEMPTS_MAX = 8;

export async function ensureTable(cluster: Cluster, name: string, definition: Definition): Promise<Table> {
    for (let attempt = 1; ; attempt++) {
        try {
            return await defineOrPatch(cluster, name, definition);
        } catch (error) {
            if (problemOf(error)?.status !== 412 || attempt === ATTEMPTS_MAX) throw error;
        }
    }
}

async function defineOrPatch(cluster: Cluster, name: string, definition: Definition): Promise<Table> {
    try {
        return (await cluster.call(tableCall("PUT", name, definition))) as Table;
    } catch (error) {
        const problem = problemOf(error);
        if (!problem?.differences) throw error;
        const needed = problem.differences.filter((difference) => difference.action !== "keep");
        if (problem.code === "forbidden" && needed.length > 0) {
            throw unmade(problem, needed, `Table "${name}" needs changes that the token may not make`);
        }
        const { patch, etag, ...rest } = problem;
        const call = patch ? tableCall("PATCH", name, patch, etag) : readCall(tablePath(name));
        const table = (await cluster.call({ ...call, reportsLoss: false })) as Table;
        const unsafe = problem.differences.filter((difference) => !difference.safe);
        if (unsafe.length === 0) return table;
        throw unmade(rest, unsafe, `Table "${name}" needs changes that are not safe`);
    }
}

function unmade(problem: Problem, differences: Difference[], summary: string): Refused {
    const causes = differences.map((difference) => difference.detail).join("; ");
    return new Refused({ ...problem, differences, detail: `${summary}: ${causes}` });
}

/** The refusal of a repetition counts too, because it describes the table as it is now. */
function problemOf(error: unknown): Problem | undefined {
    const cause = error instanceof OutcomeUnknown ? error.cause : error;
    return cause instanceof Refused ? cause.problem : undefined;
}
