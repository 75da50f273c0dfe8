// Keeps a page connected to the region that its user has chosen, and shows the state of that connection.
// The choices and the token last as long as the browser's tab.

import { find, messageOf, onSubmit } from "./dom.js";

/**
 * @typedef {object} Connection
 * @property {string} origin The region's API listener.
 * @property {string | null} token
 * @property {AbortSignal} signal Aborts when the user leaves the region.
 * @property {(state: "Syncing" | "Connected") => void} report
 *
 * @typedef {{ name: string, type: "revisions" | "text" }} Table
 * @typedef {(connection: Connection) => Promise<void>} Sync Runs until the signal aborts, or throws.
 * @typedef {{ here: string, regions: { name: string, city: string, port: number }[] }} Demo
 */

const RETRY_MS = 1000;
const ANSWER_TIMEOUT_MS = 10_000;
const KEPT = "Your changes stay in this browser until it connects.";

const regionChoice = find("#region", HTMLSelectElement);
const offlineSwitch = find("#offline", HTMLInputElement);
const signIn = find("#sign-in", HTMLFormElement);
const { here, regions } = await /** @type {Promise<Demo>} */ ((await fetch("regions.json")).json());

class TokenRefused extends Error {}

/** Returns the name of the chosen region. */
export const region = () => regionChoice.value;

/** @param {string} name */
function originOf(name) {
    const url = new URL(location.origin);
    if (name !== here) url.port = String(regions.find((region) => region.name === name)?.port);
    return url.origin;
}

/** @param {"Connecting" | "Syncing" | "Connected" | "Reconnecting" | "Offline" | "Signed out"} state */
function show(state, notice = "") {
    const badge = find("#state", HTMLElement);
    if (badge.dataset.state !== state) badge.textContent = badge.dataset.state = state;
    find("#notice", HTMLElement).textContent = notice;
    signIn.hidden = state !== "Signed out";
}

/** Tells the user that the region has refused a write. */
export function showDenial() {
    find("#failure", HTMLElement).textContent = "Your token may not write here, so only this browser has your changes.";
}

/**
 * Defines the table unless it exists. It also finds a refused token, which a WebSocket would not reveal.
 * @param {Table} table
 * @param {Connection} connection
 */
async function ensureTable({ name, type }, { origin, token, signal }) {
    const call = (/** @type {RequestInit} */ request) =>
        fetch(`${origin}/v1/tables/${name}`, {
            ...request,
            headers: { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) },
            signal: AbortSignal.any([signal, AbortSignal.timeout(ANSWER_TIMEOUT_MS)]),
        }).catch((/** @type {unknown} */ cause) => {
            const hint = location.protocol === "https:" ? ", or this browser does not trust its certificate" : "";
            throw new Error(`${region()} is unreachable${hint}`, { cause });
        });
    let response = await call({ method: "GET" });
    if (response.status === 404) response = await call({ method: "PUT", body: JSON.stringify({ type }) });
    const answer = await /** @type {Promise<{ type: string, detail?: string }>} */ (response.json());
    if (response.status === 401 || response.status === 403) throw new TokenRefused(token ? answer.detail : "");
    if (!response.ok) throw new Error(answer.detail);
    if (answer.type !== type) throw new Error(`Table "${name}" has the type ${answer.type}, not ${type}`);
}

/**
 * Syncs with the chosen region, and starts again after each failure.
 * @param {Table} table
 * @param {Sync} sync
 * @param {AbortSignal} signal
 */
async function connect(table, sync, signal) {
    /** @type {typeof show} */
    const report = (state, notice) => {
        if (!signal.aborted) show(state, notice);
    };
    const connection = { origin: originOf(region()), token: sessionStorage.getItem("token"), signal, report };
    report("Connecting");
    while (!signal.aborted) {
        try {
            await ensureTable(table, connection);
            signal.throwIfAborted();
            await sync(connection);
        } catch (error) {
            if (error instanceof TokenRefused) {
                report("Signed out", error.message);
                return;
            }
            report("Reconnecting", `${messageOf(error)}. ${KEPT}`);
            await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
        }
    }
}

/** Stores the page's files for the service worker, so that the page opens without its region. */
async function keepForOffline() {
    await navigator.serviceWorker.register("worker.js");
    const loaded = performance.getEntriesByType("resource").map((entry) => entry.name);
    const files = loaded.filter((url) => url.startsWith(new URL(".", location.href).href));
    await (await caches.open("demo")).addAll([location.pathname, ...new Set(files)]);
}

/**
 * Runs `sync` whenever the user wants to be online.
 * @param {Table} table
 * @param {Sync} sync
 */
export function stayConnected(table, sync) {
    let current = new AbortController();
    function restart() {
        current.abort();
        current = new AbortController();
        find("#failure", HTMLElement).textContent = "";
        sessionStorage.setItem("region", region());
        sessionStorage.setItem("offline", String(offlineSwitch.checked));
        if (offlineSwitch.checked) show("Offline", KEPT);
        else void connect(table, sync, current.signal);
    }

    for (const { name, city } of regions) {
        regionChoice.add(new Option(`${name} · ${city}`, name));
        if (name === here) continue;
        const link = { href: originOf(name) + location.pathname, target: "_blank", textContent: name };
        find("#elsewhere", HTMLElement).append(" ", Object.assign(document.createElement("a"), link));
    }
    regionChoice.value = regions.find(({ name }) => name === sessionStorage.getItem("region"))?.name ?? here;
    offlineSwitch.checked = sessionStorage.getItem("offline") === "true";
    regionChoice.onchange = offlineSwitch.onchange = window.ononline = window.onoffline = restart;
    onSubmit(signIn, () => {
        sessionStorage.setItem("token", find("input", HTMLInputElement, signIn).value.trim().replace(/^token=/, ""));
        signIn.reset();
        restart();
    });
    restart();
    keepForOffline().catch((/** @type {unknown} */ error) => console.warn("Cannot store the page's files", error));
}
