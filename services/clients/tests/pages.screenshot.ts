// Takes the README's picture: two editors in two regions of a demo, side by side. The argument names the file.

import { cursorOf, launch, reads, stateIs, write } from "./pages.js";
import { plainDemo } from "./processes.js";

const PLAN = "Saturday on the island\nCross the sandbar at low tide, around nine.\n";
const REPLY = "I will bring the map and a flask of tea.\nBack before the water is!";
const [WIDTH, HEIGHT] = [600, 520];

const demo = await plainDemo();
const browser = await launch();
const [ada, niamh] = await Promise.all(
    ["Ada", "Niamh"].map(async (name, region) => {
        const page = await browser.newPage({ viewport: { width: WIDTH, height: HEIGHT }, deviceScaleFactor: 1.5 });
        await page.goto(`${demo.urls[region]}/demo/editor`);
        await stateIs(page, "Connected");
        await page.getByLabel("Your name").fill(name);
        return page;
    }),
);
await write(ada, "Control+End", PLAN);
await reads(niamh, PLAN);
await ada.keyboard.press("ArrowLeft");
await write(niamh, "Control+End", REPLY);
await reads(ada, PLAN + REPLY);
for (const key of ["Home", "Shift+End"]) await niamh.keyboard.press(key);
await Promise.all([cursorOf(niamh, "Ada").waitFor(), ada.locator(".cm-ySelection").waitFor()]);

const shots = await Promise.all([ada, niamh].map((page) => page.screenshot()));
const images = shots.map((shot) => `<img width="${WIDTH}" src="data:image/png;base64,${shot.toString("base64")}">`);
const sheet = await browser.newPage({ deviceScaleFactor: 1.5 });
await sheet.setContent(`<main style="display: inline-flex; gap: 16px">${images.join("")}</main>
    <style>img { border: 1px solid #bcc4d0; border-radius: 10px }</style>`);
await sheet.locator("main").screenshot({ path: process.argv[2], omitBackground: true });
await browser.close();
await demo.stop();
