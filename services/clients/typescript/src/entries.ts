// A failover can fail some entries of a batch while others succeed. The client then sends the whole batch again with
// its key, so that no entry is applied twice. The caller gets what all attempts together show of each entry.

import type { BatchResult } from "./shapes.js";

/** The codes with which a failover fails an entry. */
const HOME_CODES = ["home_unavailable", "forward_unanswered", "write_concern_unmet"];

export class EntryResults {
    /** It is undefined until an attempt has results. */
    results: BatchResult[] | undefined;
    #hasLostAnswer: boolean;

    constructor({ hasLostAnswer }: { hasLostAnswer: boolean }) {
        this.#hasLostAnswer = hasLostAnswer;
    }

    /** Adds the results of an attempt. Returns an entry that another attempt may write. */
    add(results: BatchResult[]): BatchResult | undefined {
        this.results = results.map((result, index) => {
            const earlier = this.results?.[index];
            if (earlier && !earlier.code) return earlier;
            const isRefusalInDoubt = result.outcome === "not_applied" && earlier && earlier.outcome !== "not_applied";
            return this.#hasLostAnswer || isRefusalInDoubt ? doubted(result) : result;
        });
        // The caller must get the report of a lost session, which comes only once.
        if (results.some((result) => result.session_lost)) return undefined;
        return this.results.find((result) => HOME_CODES.includes(result.code ?? ""));
    }

    /** Records an attempt without results, which may have written any entry. */
    addLostAnswer(): void {
        this.#hasLostAnswer = true;
        this.results = this.results?.map(doubted);
    }
}

function doubted(result: BatchResult): BatchResult {
    return result.code ? { ...result, outcome: "unknown" } : result;
}
