// These tests follow the tutorial in headless Chromium, with users in two regions. Each continues the one before.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import type { Page } from "playwright-core";
import { Client } from "tombolo";
import { launch } from "./pages.js";
import { keys, kill, start, take } from "./processes.js";

const root = process.env.TOMBOLO_ROOT ?? "";
const tracker = await start(`${root}/services/clients/tracker/run`, ["--port", "0"], "tracker ");
after(tracker.stop);
const site = tracker.said("tracker ");
const browser = await launch();
after(() => browser.close());

const errors: Error[] = [];
const requests: string[] = [];

async function logIn(user: string, region: string): Promise<Page> {
    const page = await browser.newPage();
    page.on("pageerror", (error) => errors.push(error));
    page.on("request", (request) => requests.push(`${user} ${request.method()} ${new URL(request.url()).origin}`));
    await page.goto(site);
    await page.getByLabel("User").selectOption(user);
    await page.getByLabel("Nearest region").selectOption(region);
    await page.getByRole("button", { name: "Log in" }).click();
    await shows(page, "0 open, 0 closed", []);
    return page;
}

/** Waits until the page has these counts and exactly these titles. */
async function shows(page: Page, counts: string, titles: string[]): Promise<void> {
    await page.waitForFunction((expected) => {
        const shown = document.querySelectorAll("#counts, li > :first-child");
        return Array.from(shown, (element) => element.textContent).join() === expected;
    }, [counts, ...titles].join());
}

async function add(page: Page, title: string, label = "bug"): Promise<void> {
    await page.getByLabel("Title").fill(title);
    await page.getByLabel("Its label").selectOption(label);
    await page.getByRole("button", { name: "Add" }).click();
    await row(page, title).waitFor();
}

const row = (page: Page, title: string) => page.locator("li", { hasText: title });
const press = (page: Page, title: string, name: string) => row(page, title).getByRole("button", { name }).click();

/** Runs the tutorial's block of shell commands that contains `words`. */
function follow(words: string) {
    const blocks = readFileSync(`${root}/docs/build/tutorial.md`, "utf8").match(/(?<=```sh\n)[^`]+/g);
    const command = blocks?.find((block) => block.includes(words))?.replace("http://127.0.0.1:8400", site);
    assert.ok(command, words);
    const script = `tombolo() { "$TOMBOLO_BIN" "$@"; }; export ${tracker.said("export ")}; ${command}`;
    return spawnSync("bash", ["-c", script], { cwd: root, encoding: "utf8" });
}

const ann = await logIn("ann", "us-east");
const bob = await logIn("bob", "eu-west");
const eve = await logIn("eve", "us-east");

void test("lists and counts follow the other region, within one organization", async () => {
    await add(ann, "Crash");
    await add(bob, "<b>Dark</b> mode", "idea");
    await add(eve, "Secret");
    for (const page of [ann, bob]) await shows(page, "2 open, 0 closed", ["<b>Dark</b> mode", "Crash"]);
    await shows(eve, "1 open, 0 closed", ["Secret"]);
    await ann.getByLabel("Labels shown").selectOption("Bugs");
    await shows(ann, "1 open, 0 closed", ["Crash"]);
    await ann.getByLabel("Labels shown").selectOption("All labels");
    const writes = requests.filter((request) => !request.includes(" GET "));
    assert.deepEqual(writes, [`ann PUT ${tracker.urls[0]}`, `bob PUT ${tracker.urls[1]}`, `eve PUT ${tracker.urls[0]}`]);
});

void test("an admin closes any issue, and a member only his own", async () => {
    await press(bob, "Crash", "Close");
    await bob.getByRole("alert").getByText('"acme/bob/"').waitFor();
    await press(ann, "mode", "Close");
    await shows(bob, "1 open, 1 closed", ["Crash"]);
    await bob.getByLabel("Statuses shown").selectOption("Open and closed");
    await press(bob, "mode", "Reopen");
    await shows(ann, "2 open, 0 closed", ["<b>Dark</b> mode", "Crash"]);

    const explained = follow("tombolo tokens explain");
    assert.equal(explained.status, 4, explained.stderr);
    assert.match(explained.stdout + explained.stderr, /"acme\/ann\/1".*"acme\/bob\/"/);
});

void test("the rules hold without the page", async () => {
    const token = await (await fetch(`${site}/login/eve`)).text();
    const db = new Client(tracker.urls, { token });
    assert.equal(await db.count("issues"), 1);
    assert.deepEqual(keys(await take(db.query("issues", "recent", { equal: ["acme"] }))), []);
    await assert.rejects(db.put("issues", "acme/eve/1", {}), { code: "forbidden" });
    // The next tests would show this item in the lists of acme.
    await db.put("issues", "globex/eve/1", { org: "acme", title: "Spam", label: "bug", status: "open" }, { w: 2 });
});

void test("the second version adds a counter, and both regions' hours add up", async () => {
    const applied = follow("tombolo tables apply");
    assert.equal(applied.status, 0, applied.stderr);
    for (const page of [ann, bob]) await page.reload();
    await Promise.all([ann, bob].map((page) => row(page, "mode").getByText("Log an hour").dispatchEvent("click")));
    for (const page of [ann, bob]) await row(page, "mode").getByText("2 h").waitFor();
});

void test("a page goes on in the other region", async () => {
    await kill(tracker, 0);
    await add(bob, "Outage");
    await press(ann, "Outage", "Close");
    for (const page of [ann, bob]) await shows(page, "2 open, 1 closed", ["<b>Dark</b> mode", "Crash"]);
    assert.deepEqual(errors, []);
});
