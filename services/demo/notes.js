// Offline notes. The page reads and writes only its local PouchDB, which replicates with a region.

import { region, showDenial, stayConnected } from "./connection.js";
import { find, instantiate, onSubmit } from "./dom.js";
import { PouchDB } from "./libraries/notes.js";

/**
 * @typedef {{ text?: string, region?: string, time?: string }} Note
 * @typedef {PouchDB.Core.ExistingDocument<Note>} Revision
 */

const TABLE = "demo_notes";

/** @type {PouchDB.Database<Note>} */
const local = new PouchDB(TABLE);
const list = find("#notes", HTMLElement);
const draft = find("#add textarea", HTMLTextAreaElement);
const dialog = find("dialog", HTMLDialogElement);
/** @type {Map<string, HTMLElement>} */
const cards = new Map();

/** @type {import("./connection.js").Sync} */
async function sync({ origin, token, signal, report }) {
    /** @type {PouchDB.Database<Note>} */
    const remote = new PouchDB(`${origin}/couch/${TABLE}`, {
        skip_setup: true,
        fetch(url, request) {
            const headers = new Headers(request?.headers);
            if (token) headers.set("Authorization", `Bearer ${token}`);
            return fetch(url, { ...request, headers, credentials: "omit" });
        },
    });
    const replication = local.sync(remote, { live: true }).on("denied", showDenial);
    signal.onabort = () => replication.cancel();
    await replication.on("active", () => report("Syncing")).on("paused", () => report("Connected"));
}

/** @param {string} text */
const written = (text) => ({ text, region: region(), time: new Date().toISOString() });

/** @param {Revision} revision */
function edit(revision) {
    const field = find("textarea", HTMLTextAreaElement, dialog);
    field.value = revision.text ?? "";
    onSubmit(find("form", HTMLFormElement, dialog), async () => {
        // If another device has edited the note meanwhile, `force` keeps both edits as a conflict.
        await local.put({ ...revision, ...written(field.value) }, { force: true });
        dialog.close();
    });
    dialog.showModal();
}

/**
 * Resolves a conflict: writes `text` over the winner, and then deletes the other leaves.
 * @param {Revision[]} leaves
 * @param {string} text
 */
async function resolve([winner, ...losers], text) {
    await local.put({ ...winner, ...written(text) });
    await Promise.all(losers.map((loser) => local.remove(loser)));
}

/**
 * Returns a copy of a template that shows `revision`.
 * @param {string} template
 * @param {Revision} revision
 */
function render(template, { text = "", region, time }) {
    const element = instantiate(template);
    const when = time && new Date(time).toLocaleTimeString([], { timeStyle: "short" });
    find("p", HTMLElement, element).textContent = text;
    find("small", HTMLElement, element).textContent = [region, when].filter(Boolean).join(" · ");
    return element;
}

/** @param {Revision} note */
function noteCard(note) {
    const card = render("#note", note);
    find(".edit", HTMLElement, card).onclick = () => edit(note);
    find(".delete", HTMLElement, card).onclick = () => local.remove(note);
    return card;
}

/** @param {Revision[]} leaves */
function conflictCard(leaves) {
    const card = instantiate("#conflict");
    find("button", HTMLElement, card).onclick = () => resolve(leaves, leaves.map((leaf) => leaf.text).join("\n"));
    for (const leaf of leaves) {
        const version = render("#version", leaf);
        find("button", HTMLElement, version).onclick = () => resolve(leaves, leaf.text ?? "");
        card.append(version);
    }
    return card;
}

/**
 * Replaces the card of one note, and keeps the keyboard's focus near it.
 * @param {string} id
 */
async function refresh(id) {
    /** @type {PouchDB.Core.AllDocsWithKeysResponse<Note>} */
    const found = await local.allDocs({ keys: [id], include_docs: true, conflicts: true });
    const [row] = found.rows;
    let card;
    if ("doc" in row && row.doc) {
        const { _conflicts = [], ...winner } = row.doc;
        /** @type {(rev: string) => Promise<Revision>} */
        const read = (rev) => local.get(id, { rev });
        const losers = await Promise.all(_conflicts.map(read));
        card = losers.length > 0 ? conflictCard([winner, ...losers]) : noteCard(winner);
        card.dataset.id = id;
    }
    const former = cards.get(id);
    const hadFocus = former?.contains(document.activeElement);
    former?.remove();
    cards.delete(id);
    if (card) {
        cards.set(id, card);
        const older = [...list.querySelectorAll("li")].find((other) => (other.dataset.id ?? "") < id);
        list.insertBefore(card, older ?? null);
    }
    if (hadFocus) (card?.querySelector("button") ?? list).focus();
}

onSubmit(find("#add", HTMLFormElement), async () => {
    // Ids start with the time, so every device lists the notes in the same order.
    await local.put({ _id: `${Date.now()}-${crypto.randomUUID()}`, ...written(draft.value) });
    draft.value = "";
});
find("#cancel", HTMLElement).onclick = () => dialog.close();

// Refreshes take turns, so an older state never replaces a newer one.
void local.changes({ live: true }).on("change", ({ id }) => void navigator.locks.request(TABLE, () => refresh(id)));
stayConnected({ name: TABLE, type: "revisions" }, sync);
