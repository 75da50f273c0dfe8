// These tests read the manual's site in headless Chromium, from files, as it ships in the packages.

import assert from "node:assert/strict";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { after, test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { launch } from "../pages.js";

const SITE = pathToFileURL(`${process.env.CARGO_TARGET_DIR ?? ""}/manual/`);
const PAGES = readdirSync(SITE, { recursive: true, encoding: "utf8" }).filter(
    (file) => file.endsWith(".html") && !["404.html", "toc.html"].includes(file),
);

const browser = await launch();
after(() => browser.close());

const address = (page: string) => new URL(page, SITE).href;

void test("a search finds the right page among the first three results", async () => {
    const page = await browser.newPage();
    for (const [word, wanted] of Object.entries({
        TTL: "build/ttl.html",
        CA: "operating/tls.html",
        retry: "build/retries.html",
        consensus: "operating/members.html",
        failover: "operating/failover.html",
        GDPR: "operating/erase-personal-data.html",
        backup: "operating/backups.html",
    })) {
        await page.goto(address(`index.html?search=${word}`));
        const results = page.locator("#mdbook-searchresults a");
        await results.first().waitFor();
        const links = await results.evaluateAll((links) => links.map((link) => link.getAttribute("href") ?? ""));
        const found = links.slice(0, 3).map((link) => link.split("?")[0]);
        assert.ok(found.includes(wanted), `${word} finds ${found.join(", ")}`);
    }
});

void test("every page fits a phone, and its links and pictures lead somewhere", async () => {
    const page = await browser.newPage({ viewport: { width: 360, height: 740 } });
    const faults: string[] = [];
    page.on("pageerror", (error) => faults.push(`${page.url()}: ${error.message}`));
    page.on("requestfailed", (request) => faults.push(`${page.url()} lacks ${request.url()}`));
    assert.ok(PAGES.includes("index.html"));
    for (const name of PAGES) {
        await page.goto(address(name));
        const overflow = await page.locator(".content").evaluate((text) => text.scrollWidth - text.clientWidth);
        if (overflow > 0) faults.push(`${name} is ${overflow} px too wide`);
        const links = page.locator("main a[href]");
        for (const href of await links.evaluateAll((links) => links.map((link) => link.getAttribute("href") ?? ""))) {
            const target = new URL(href, page.url());
            if (target.protocol !== "file:") continue;
            const file = fileURLToPath(target);
            const heading = `id="${decodeURIComponent(target.hash.slice(1))}"`;
            const exists = existsSync(file) && (!target.hash || readFileSync(file, "utf8").includes(heading));
            if (!exists) faults.push(`${name}: ${href} leads nowhere`);
        }
    }
    assert.deepEqual(faults, []);
});

void test("the page of commands has the help of each command", async () => {
    const page = await browser.newPage();
    await page.goto(address("reference/command-line.html"));
    await page.getByRole("link", { name: "Commands", exact: true }).click();
    assert.match(await page.locator("#tombolo-tables-drop + pre").innerText(), /Usage: tombolo tables drop[^]*--yes/);
    assert.match(await page.locator("#tombolo-recover-fork + pre").innerText(), /Usage: tombolo recover-fork/);
});

void test("the chosen language holds on the next page", async () => {
    const page = await browser.newPage();
    const visible = (language: string) => page.locator(`.tabs ~ pre:visible .language-${language}`).count();
    await page.goto(address("build/queries.html"));
    assert.ok((await visible("console")) > 0);
    assert.equal(await visible("ts"), 0);
    await page.getByRole("button", { name: "TypeScript" }).first().click();
    await page.goto(address("build/ttl.html"));
    assert.ok((await visible("ts")) > 0);
    assert.equal(await visible("python"), 0);
});
