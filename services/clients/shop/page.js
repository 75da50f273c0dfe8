// The page reads the stock from the regions, and sends all else to the shop's server.

import { Client } from "tombolo";

/**
 * @typedef {{ name: string, cents: number, left: number }} Product
 * @typedef {Record<string, number>} Lines
 * @typedef {{ profile: Partial<Record<string, string>>, cart: Lines, orders: { lines: Lines, cents: number }[] }} Account
 * @typedef {{ session: string, secret?: string, error?: string, account?: Account }} Answer
 */

const byId = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const price = (/** @type {number} */ cents) => `$${(cents / 100).toFixed(2)}`;
const list = (/** @type {Lines} */ lines) =>
    Object.entries(lines)
        .map(([product, qty]) => `${qty} × ${product}`)
        .join(", ");
const json = (/** @type {Response} */ response) => /** @type {Promise<unknown>} */ (response.json());

/** @param {unknown} error */
function showError(error) {
    byId("error").textContent = String(error);
}

/** @param {import("tombolo").Item[]} products */
function showStock(products) {
    const stock = new Map(products.map(({ key, value }) => [key, value]));
    const rows = /** @type {HTMLTableSectionElement} */ (byId("stock"));
    const old = new Map([...rows.rows].map((row) => [row.dataset.key, row]));
    for (const [key, row] of old) if (!stock.has(key ?? "")) row.remove();
    for (const [key, value] of stock) {
        const { name, cents, left } = /** @type {Product} */ (value);
        // A row stays in place, so that a change does not take the focus from its button.
        const row = old.get(key) ?? addRow(rows, key);
        [name, price(cents), String(left)].forEach((text, column) => (row.cells[column].textContent = text));
    }
}

/**
 * @param {HTMLTableSectionElement} rows
 * @param {string} product
 */
function addRow(rows, product) {
    const row = rows.insertRow();
    row.dataset.key = product;
    const cells = [0, 1, 2, 3].map(() => row.insertCell());
    const add = Object.assign(document.createElement("button"), { textContent: "Add" });
    add.onclick = () => act("cart", { product, qty: 1 });
    cells[3].append(add);
    return row;
}

/** @param {Account | undefined} account */
function showAccount(account) {
    byId("entry").hidden = Boolean(account);
    byId("account").hidden = !account;
    if (!account) return;
    byId("cart").replaceChildren(list(account.cart) || "Empty");
    for (const [product, qty] of Object.entries(account.cart)) {
        const remove = Object.assign(document.createElement("button"), { textContent: `Remove ${product}` });
        remove.onclick = () => act("cart", { product, qty: -qty });
        byId("cart").append(" ", remove);
    }
    const orders = account.orders.map(({ lines, cents }) => `${list(lines)}: ${price(cents)}`);
    byId("orders").replaceChildren(
        ...orders.map((textContent) => Object.assign(document.createElement("li"), { textContent })),
    );
    for (const input of byId("profile").querySelectorAll("input")) {
        if (input !== document.activeElement) input.value = account.profile[input.name] ?? "";
    }
}

// Actions take turns, so that each carries the session of the one before.
let turn = Promise.resolve();

/**
 * @param {string} action
 * @param {object} form
 */
function act(action, form = {}) {
    const send = async () => {
        const headers = {
            "Shop-Login": sessionStorage.getItem("secret") ?? "",
            "Shop-Session": sessionStorage.getItem("session") ?? "",
        };
        const response = await fetch(`/${action}`, { method: "POST", headers, body: JSON.stringify(form) });
        const answer = /** @type {Answer} */ (await json(response));
        sessionStorage.setItem("session", answer.session);
        showError(answer.error ?? "");
        if (answer.secret === undefined) return;
        sessionStorage.setItem("secret", answer.secret);
        showAccount(answer.account);
    };
    turn = turn.then(send).catch(showError);
}

byId("entry").onsubmit = (event) => {
    event.preventDefault();
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
    act(/** @type {HTMLButtonElement} */ (event.submitter).value, Object.fromEntries(form));
};
byId("profile").onchange = (event) => {
    const { name, value } = /** @type {HTMLInputElement} */ (event.target);
    act("profile", { [name]: value });
};
byId("checkout").onclick = () => act("checkout");
act("show");

const regions = /** @type {string[]} */ (await json(await fetch("/regions.json")));
const onConnection = (/** @type {boolean} */ isOpen) => {
    byId("connection").textContent = isOpen ? "live" : "reconnecting";
};
const db = new Client(regions);
try {
    for await (const products of db.watch({ table: "stock", onConnection })) showStock(products);
} catch (error) {
    showError(error);
}
