// These tools use the demo's pages in headless Chromium, for their tests and their screenshot.

import { execFileSync } from "node:child_process";
import { type Browser, type Page, chromium } from "playwright-core";

export function launch(): Promise<Browser> {
    const executablePath = execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim();
    return chromium.launch({ executablePath });
}

export const stateIs = (page: Page, state: string) => page.getByRole("status").getByText(state).waitFor();

export const cursorOf = (page: Page, name: string) => page.locator(".cm-ySelectionInfo", { hasText: name });

/** Presses a key in the editor, and then types. */
export async function write(page: Page, key: string, text: string): Promise<void> {
    await page.getByLabel("Shared text").press(key);
    await page.keyboard.insertText(text);
}

/** Waits until the editor shows `text`, apart from the cursors. */
export async function reads(page: Page, text: string): Promise<void> {
    await page.waitForFunction((text) => {
        const content = document.querySelector(".cm-content")?.cloneNode(true) as Element | undefined;
        content?.querySelectorAll(".cm-ySelectionCaret").forEach((cursor) => cursor.remove());
        return Array.from(content?.children ?? [], (line) => line.textContent).join("\n") === text;
    }, text);
}
