// A session holds the tokens that cover all answers so far.
//
// Concurrent calls get tokens of which none covers the others, so keeping only the last would lose writes. A call
// sends all tokens. The region joins them, and the token of its answer replaces those that were sent.

/** Proxies commonly refuse header lines of more than 8 KiB. Two of the longest tokens fit. */
const HEADER_BYTES_MAX = 6000;

export class Session {
    readonly #tokens = new Set<string>();
    #shortening: Promise<unknown> = Promise.resolve();

    constructor(text: string) {
        this.update("", text);
    }

    toString(): string {
        return [...this.#tokens].join(",");
    }

    /** Returns the header for a call. While that is too long, `join` sends a part of it to a region. */
    async header(join: (tokens: string) => Promise<unknown>): Promise<string> {
        const text = this.toString();
        if (text.length <= HEADER_BYTES_MAX) return text;
        // Calls take turns, so that one does the work for all. Each gets only its own failure.
        const shorten = () => this.#shorten(join);
        const turn = this.#shortening.then(shorten, shorten);
        this.#shortening = turn;
        return turn;
    }

    /** Replaces the tokens that a call sent with that of its answer. */
    update(sent: string, received: string | null): void {
        if (!received) return;
        for (const token of sent.split(",")) this.#tokens.delete(token);
        for (const token of received.split(",")) this.#tokens.add(token);
    }

    async #shorten(join: (tokens: string) => Promise<unknown>): Promise<string> {
        for (let before = ""; ;) {
            const text = this.toString();
            if (text.length <= HEADER_BYTES_MAX || text === before) return text;
            const end = text.lastIndexOf(",", HEADER_BYTES_MAX);
            await join(end > 0 ? text.slice(0, end) : text);
            before = text;
        }
    }
}
