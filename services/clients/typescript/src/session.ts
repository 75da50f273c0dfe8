// A session holds the tokens that cover all answers so far.
//
// Concurrent calls get tokens of which none covers the others, so keeping only the last would lose writes. The client
// cannot merge them, because they are opaque and signed. So a call sends all tokens. The region joins them, and the
// token of its answer replaces those that were sent.
//
// A session that gives up lost changes begins a new era. The answer to a call of an earlier era would bring them back.

/** Proxies commonly refuse header lines of more than 8 KiB. Two of the longest tokens fit. */
const HEADER_BYTES_MAX = 6000;

/** The tokens that a call sends, and the era that they belong to. */
export interface Header {
    tokens: string;
    era: number;
}

/** Makes a user's text fit a header. Regions refuse the result like any bad token, and no error quotes it. */
export function headerText(text: string): string {
    return text.trim().replace(/[^ -~]/g, "?");
}

export class Session {
    era = 0;
    readonly #tokens = new Set<string>();
    #hasUnreportedLoss = false;
    #turn: Promise<unknown> = Promise.resolve();

    constructor(text: string) {
        // No real token is that long. A huge one would break the connection, which counts as an outage for all users.
        for (const token of headerText(text).split(",")) this.add(token.slice(0, HEADER_BYTES_MAX));
    }

    toString(): string {
        return [...this.#tokens].join(",");
    }

    /** Returns the header for a call. While that is too long, `join` sends a part of it to a region. */
    header(join: (header: Header) => Promise<unknown>): Promise<Header> {
        return this.#inTurn(async () => {
            for (let before = ""; ;) {
                const tokens = this.toString();
                if (tokens.length <= HEADER_BYTES_MAX || tokens === before) return { tokens, era: this.era };
                const end = tokens.lastIndexOf(",", HEADER_BYTES_MAX);
                await join({ tokens: end > 0 ? tokens.slice(0, end) : tokens, era: this.era });
                before = tokens;
            }
        });
    }

    add(tokens: string): void {
        for (const token of tokens.split(",")) if (token) this.#tokens.add(token);
    }

    /** Replaces the tokens that a call sent with that of its answer. Returns false if its era has ended. */
    update(sent: Header, received: string | undefined): boolean {
        if (sent.era !== this.era) return false;
        if (received) this.#replace(sent.tokens, received);
        return true;
    }

    /** Ends `era`, unless it has ended, and replaces all its tokens with the surviving ones. */
    renew(era: number, surviving: () => Promise<string>): Promise<void> {
        return this.#inTurn(async () => {
            if (era !== this.era) return;
            this.era += 1;
            const lost = this.toString();
            this.#replace(lost, await surviving());
            this.#hasUnreportedLoss = true;
        });
    }

    /** Returns true once after each renewal. */
    takeLoss(): boolean {
        const hasLoss = this.#hasUnreportedLoss;
        this.#hasUnreportedLoss = false;
        return hasLoss;
    }

    #replace(old: string, tokens: string): void {
        for (const token of old.split(",")) this.#tokens.delete(token);
        this.add(tokens);
    }

    /** No call starts while another asks regions for shorter or new tokens. Each gets only its own failure. */
    #inTurn<T>(work: () => Promise<T>): Promise<T> {
        const turn = this.#turn.then(work, work);
        this.#turn = turn;
        return turn;
    }
}
