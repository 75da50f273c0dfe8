// This module reads a stream of server-sent events. `EventSource` cannot send a token, and Node 20 lacks it.

/** A region sends something at least every 5 s. A much longer silence means that the connection is lost. */
const SILENCE_MS_MAX = 45_000;

/** An event. One without `data` only moves the position. */
export interface StreamEvent {
    id?: string;
    name?: string;
    data?: string;
}

/** Yields complete events until the stream ends, breaks or falls silent, or the signal aborts. */
export async function* events(
    body: ReadableStream<Uint8Array>,
    signal?: AbortSignal,
): AsyncGenerator<StreamEvent, void> {
    const reader = body.getReader();
    const decoder = new TextDecoder();
    // Cancelling a stream that has already broken fails, and nothing is left to release then.
    const cancel = () => void reader.cancel().catch(() => undefined);
    let rest = "";
    let event: StreamEvent = {};
    signal?.addEventListener("abort", cancel);
    try {
        while (!signal?.aborted) {
            const timer = setTimeout(cancel, SILENCE_MS_MAX);
            const chunk = await reader.read().catch(() => undefined);
            clearTimeout(timer);
            if (!chunk?.value) return;
            const lines = decoder.decode(chunk.value, { stream: true }).split("\n");
            lines[0] = rest + (lines[0] ?? "");
            rest = lines.pop() ?? "";
            for (const line of lines.map((line) => line.replace(/\r$/, ""))) {
                const [, field, value = ""] = /^(id|event|data): ?(.*)$/s.exec(line) ?? [];
                if (field === "id") event.id = value;
                if (field === "event") event.name = value;
                if (field === "data") event.data = event.data === undefined ? value : `${event.data}\n${value}`;
                if (line === "") {
                    yield event;
                    event = {};
                }
            }
        }
    } finally {
        signal?.removeEventListener("abort", cancel);
        cancel();
    }
}
