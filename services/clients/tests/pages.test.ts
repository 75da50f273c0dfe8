// These tests use the demo's notes and editor in headless Chromium: a desktop in one region, a phone in another.

import assert from "node:assert/strict";
import { after, afterEach, test } from "node:test";
import type { Page } from "playwright-core";
import { Client } from "tombolo";
import { cursorOf, launch, reads, stateIs, write } from "./pages.js";
import { type Running, kill, plainDemo, tombolo, until } from "./processes.js";

const MARKUP = "<img src=x>";

const demo = await plainDemo();
after(demo.stop);
const browser = await launch();
after(() => browser.close());

/** Uncaught errors, breaches of the content security policy, and requests that leave the demo. */
const faults: string[] = [];
afterEach(async () => {
    await Promise.all(browser.contexts().map((context) => context.close()));
    assert.deepEqual(faults.splice(0), []);
});

/** Opens a page on a device of its own. */
async function open(name: string, region: number, { urls }: Running = demo): Promise<Page> {
    const viewport = { width: region === 0 ? 1440 : 360, height: 800 };
    const page = await browser.newPage({ viewport, ignoreHTTPSErrors: true });
    const check = (url: string) => urls.includes(new URL(url.replace(/^ws/, "http")).origin) || faults.push(url);
    page.context().on("request", (request) => check(request.url()));
    page.on("websocket", (socket) => check(socket.url()));
    page.on("pageerror", (error) => faults.push(error.stack ?? error.message));
    page.on("console", (line) => /Content.Security.Policy/i.test(line.text()) && faults.push(line.text()));
    const response = await page.goto(`${urls[region]}/demo/${name}`);
    assert.match(response?.headers()["content-security-policy"] ?? "", /^default-src 'none'; script-src 'self';/);
    return page;
}

async function connected(name: string, region: number): Promise<Page> {
    const page = await open(name, region);
    await stateIs(page, "Connected");
    return page;
}

async function switchTo(page: Page, state: "Offline" | "Connected"): Promise<void> {
    await page.getByRole("switch").press("Space");
    await stateIs(page, state);
}

const move = (page: Page, region: string) => page.getByLabel("Region").selectOption(region);
const fits = (page: Page) => page.evaluate(() => document.documentElement.scrollWidth <= innerWidth);
const note = (page: Page, text: string) => page.locator("li.note", { hasText: text });
const version = (page: Page, text: string) => page.locator(".conflict article", { hasText: text });

async function add(page: Page, text: string): Promise<void> {
    await page.getByLabel("New note").fill(text);
    await page.keyboard.press("Control+Enter");
    await note(page, text).waitFor();
}

/** Edits a note by keyboard. `meanwhile` runs before the edit is saved. */
async function edit(page: Page, from: string, to: string, meanwhile?: () => Promise<void>): Promise<void> {
    await note(page, from).getByRole("button", { name: "Edit" }).press("Enter");
    await page.keyboard.press("Control+A");
    await page.keyboard.insertText(to);
    await meanwhile?.();
    await page.keyboard.press("Tab");
    await page.keyboard.press("Enter");
    await page.locator(".note", { hasText: to }).waitFor();
}

void test("the demo has no table until a page is opened, and serves only the pages' files", async () => {
    const get = (path: string, method = "GET") => fetch(demo.urls[0] + path, { method });
    assert.doesNotMatch(await (await get("/v1/tables")).text(), /demo_/);
    assert.equal((await get("/demo")).url, `${demo.urls[0]}/demo/notes`);
    assert.match(await (await get("/demo/libraries/LICENSES.txt")).text(), /^## yjs /m);
    assert.equal((await get("/demo/package.json")).status, 404);
    assert.equal((await get("/demo/notes", "PUT")).status, 405);
});

void test("notes meet in two regions, and their conflicts are shown and resolved", async () => {
    const [east, west] = await Promise.all([connected("notes", 0), connected("notes", 1)]);
    await add(east, MARKUP + "w".repeat(200));
    await add(east, "Buy tea");
    await Promise.all([note(west, MARKUP).waitFor(), note(west, "Buy tea").waitFor()]);

    await switchTo(west, "Offline");
    await edit(west, "Buy tea", "Buy green tea");
    await edit(east, "Buy tea", "Buy black tea");
    await west.reload();
    await stateIs(west, "Offline");
    await note(west, "green").waitFor();
    assert.equal(await east.getByText("green").count(), 0);
    await switchTo(west, "Connected");
    await version(west, "black").waitFor();
    assert.ok((await fits(east)) && (await fits(west)));
    await version(east, "green").getByRole("button").press("Enter");
    await note(west, "green").waitFor();

    // An edit that arrives while the dialog is open is not overwritten.
    await edit(west, "green", "Buy milk", async () => {
        await edit(east, "green", "Buy honey");
        await note(west, "honey").waitFor();
    });
    await west.getByRole("button", { name: "Combine" }).press("Enter");
    await note(east, "milk").filter({ hasText: "honey" }).getByRole("button", { name: "Delete" }).press("Enter");
    await west.locator("li", { hasText: "milk" }).waitFor({ state: "detached" });
    assert.equal(await west.getByRole("listitem").count(), 1);
});

void test("editors in two regions see each other's text and cursors, offline and back", async () => {
    const [east, west] = await Promise.all([connected("editor", 0), connected("editor", 1)]);
    await east.getByLabel("Your name").fill(MARKUP);
    await west.getByLabel("Your name").fill("Niamh");
    await write(east, "End", `${MARKUP} 🌊`);
    await reads(west, `${MARKUP} 🌊`);
    await write(west, "Control+A", "tide");
    await Promise.all([reads(east, "tide"), cursorOf(east, "Niamh").waitFor(), cursorOf(west, MARKUP).waitFor()]);
    assert.ok((await fits(east)) && (await fits(west)));

    await switchTo(west, "Offline");
    await cursorOf(east, "Niamh").waitFor({ state: "detached" });
    await write(west, "End", " at nine");
    await write(east, "Home", "low ");
    await Promise.all([reads(east, "low tide"), reads(west, "tide at nine")]);
    await move(west, "ap-southeast");
    await switchTo(west, "Connected");
    await Promise.all([reads(east, "low tide at nine"), reads(west, "low tide at nine")]);
    await Promise.all([east.getByText("Niamh ap-southeast").waitFor(), cursorOf(west, MARKUP).waitFor()]);
    assert.equal((await new Client([demo.urls[0]]).get("demo_editor", "pad"))?.value, "low tide at nine");

    await east.keyboard.press("Tab");
    assert.equal(await east.locator(":focus").textContent(), "eu-west", "the editor does not trap the focus");
});

void test("both pages open without their region, and take their changes to another", async () => {
    const [notes, editor] = await Promise.all([connected("notes", 2), connected("editor", 2)]);
    for (const page of [notes, editor]) {
        await page.evaluate(() => navigator.serviceWorker.ready);
        await until(() => page.evaluate(async () => Boolean(await caches.match(location.href))));
    }
    await kill(demo, 2);
    await write(editor, "Control+A", "Stranded");
    await add(notes, "Stranded");
    for (const page of [notes, editor]) {
        await stateIs(page, "Reconnecting");
        await page.reload();
        await page.getByText("ap-southeast is unreachable").waitFor();
        await move(page, "eu-west");
    }
    await note(await open("notes", 0), "Stranded").waitFor();
    await reads(await open("editor", 0), "Stranded");
});

void test("in a secure demo both pages ask for the token, and use it in every region", async (context) => {
    const secure = await plainDemo("--secure", "--regions", "us-east,eu-west");
    context.after(secure.stop);
    const [east, west] = await Promise.all([open("notes", 0, secure), open("notes", 1, secure)]);
    const signIn = async (page: Page, token: string) => {
        await page.getByLabel("token").fill(token);
        await page.keyboard.press("Enter");
    };
    await signIn(east, "wrong");
    await east.locator("#notice", { hasText: /token/i }).waitFor();
    for (const page of [east, west]) await signIn(page, secure.said("token="));
    await Promise.all([move(east, "eu-west"), move(west, "us-east")]);
    await add(east, "Secret");
    await note(west, "Secret").waitFor();

    for (const page of [east, west]) await page.getByRole("link", { name: "Editor" }).press("Enter");
    await write(west, "End", "Secret");
    await reads(east, "Secret");

    Object.assign(process.env, { TOMBOLO_CA: secure.said("ca="), TOMBOLO_TOKEN: secure.said("token=") });
    const reader = await open("editor", 0, secure);
    await signIn(reader, tombolo("tokens", "create", "reader", "--scopes", "read", "--url", secure.urls[0]));
    await reads(reader, "Secret");
    await write(reader, "End", "!");
    await reader.getByRole("alert").getByText("may not write").waitFor();
});
