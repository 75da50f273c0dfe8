// This module keeps a copy of a table up to date, from a scan and the change feed.

import { PositionExpired } from "tombolo";

/**
 * Calls `show` with the table's values, and again after each change, for ever.
 *
 * @param {import("tombolo").Client} db
 * @param {string} table
 * @param {(values: Map<string, unknown>) => void} show
 * @param {(isOpen: boolean) => void} onConnection
 */
export async function watch(db, table, show, onConnection) {
    for (;;) {
        let page = await db.scanPage(table);
        const since = page.position;
        const values = new Map(page.items.map((item) => [item.key, item.value]));
        while (page.next) {
            page = await db.scanPage(table, { cursor: page.next });
            for (const item of page.items) values.set(item.key, item.value);
        }
        show(values);
        try {
            for await (const change of db.follow(since, { table, onConnection })) {
                if (change.key === undefined) values.clear();
                else if (change.deleted) values.delete(change.key);
                else values.set(change.key, change.value);
                show(values);
            }
        } catch (error) {
            if (!(error instanceof PositionExpired)) throw error;
        }
    }
}
