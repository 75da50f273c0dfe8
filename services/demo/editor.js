// A shared editor. CodeMirror edits a Yjs document, which IndexedDB keeps and y-websocket syncs with a region.

import { region, showDenial, stayConnected } from "./connection.js";
import { find, instantiate } from "./dom.js";
import {
    Awareness,
    Doc,
    EditorState,
    EditorView,
    IndexeddbPersistence,
    WebsocketProvider,
    keymap,
    placeholder,
    standardKeymap,
    yCollab,
    yUndoManagerKeymap,
} from "./libraries/editor.js";

/** @typedef {{ name?: unknown, region?: unknown, color?: string, colorLight?: string }} User */

const TABLE = "demo_editor";
const KEY = "pad";
const DENIAL_MESSAGE = 2;
const NAMES = ["Avocet", "Curlew", "Dunlin", "Egret", "Gannet", "Heron", "Osprey", "Petrel", "Plover", "Puffin"];

const doc = new Doc();
const awareness = new Awareness(doc);
const nameField = find("#name", HTMLInputElement);

/** @type {import("./connection.js").Sync} */
async function sync({ origin, token, signal, report }) {
    // Awareness ignores a state whose clock it has seen. So that cursors return at once, forget the
    // others' clocks, and move ours past the one with which the last region announced our departure.
    for (const client of awareness.meta.keys()) if (client !== doc.clientID) awareness.meta.delete(client);
    awareness.setLocalState(awareness.getLocalState());
    introduce();
    const provider = new WebsocketProvider(`${origin.replace("http", "ws")}/yjs/${TABLE}`, KEY, doc, {
        awareness,
        protocols: token ? ["bearer", token] : [],
        // Two tabs would otherwise sync within the browser, without a region.
        disableBc: true,
    });
    provider.messageHandlers[DENIAL_MESSAGE] = showDenial;
    provider.once("sync", () => report("Connected"));
    await new Promise((resolve, reject) => {
        signal.onabort = resolve;
        provider.on("connection-close", (event) => reject(new Error(event?.reason || "The connection closed")));
    }).finally(() => provider.destroy());
}

function introduce() {
    sessionStorage.setItem("name", nameField.value);
    awareness.setLocalStateField("user", { name: nameField.value, region: region() });
}

/** Lists the editors, and colours them by name. A colour enters a style, so a peer's own is never used. */
function showEditors() {
    const label = (/** @type {unknown} */ text) => (typeof text === "string" ? text.slice(0, nameField.maxLength) : "");
    /** @type {Map<number, { user?: User }>} */
    const states = awareness.getStates();
    const chips = [];
    for (const [client, state] of states) {
        if (client === doc.clientID || typeof state !== "object") continue;
        const name = label(state.user?.name) || "Anonymous";
        const hue = new TextEncoder().encode(name).reduce((hash, byte) => (hash * 31 + byte) % 359, 0);
        const color = `oklch(0.52 0.15 ${hue})`;
        state.user = { ...state.user, name, color, colorLight: `oklch(0.7 0.15 ${hue} / 0.3)` };
        const chip = instantiate("#peer");
        chip.style.setProperty("--tone", color);
        find("bdi", HTMLElement, chip).textContent = name;
        find("small", HTMLElement, chip).textContent = label(state.user.region);
        chips.push(chip);
    }
    find("#peers", HTMLElement).replaceChildren(...chips);
}

nameField.value = sessionStorage.getItem("name") ?? NAMES[doc.clientID % NAMES.length];
nameField.oninput = introduce;
// This listener precedes CodeMirror's, which draws the cursors in those colours.
awareness.on("change", showEditors);

new EditorView({
    parent: find("#editor", HTMLElement),
    extensions: [
        yCollab(doc.getText("text"), awareness),
        keymap.of([...yUndoManagerKeymap, ...standardKeymap]),
        placeholder("Write here, and watch it appear in another region."),
        EditorView.lineWrapping,
        EditorView.contentAttributes.of({ "aria-label": "Shared text" }),
        // By default CodeMirror counts "\r\n" as one position, while Yjs counts two.
        EditorState.lineSeparator.of("\n"),
    ],
});
new IndexeddbPersistence(`${TABLE}/${KEY}`, doc);
stayConnected({ name: TABLE, type: "text" }, sync);
