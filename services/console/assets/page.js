// Behaviour of every page: theme, times, copying and forms.
// The scripts of this folder are served as one, which begins with this file.
"use strict";

const byId = (id) => document.getElementById(id);
const onReady = (action) => document.addEventListener("DOMContentLoaded", action);
const preferences = document.documentElement.dataset;

// A browser may deny storage. Preferences then last for one page.
function storage() {
  try {
    return localStorage;
  } catch {
    return null;
  }
}

// The theme is set before the first paint, so a dark page never flashes white.
preferences.theme = storage()?.getItem("theme") ?? "auto";
preferences.zone = storage()?.getItem("zone") ?? "utc";

// Rewriting an equal text would drop a selection and repeat an announcement.
function setText(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

function isSelected(node) {
  const selection = getSelection();
  return !selection.isCollapsed && selection.containsNode(node, true);
}

// A time in the chosen zone, as in "2026-01-02 03:04:05 UTC+05:30".
function formatTime(date, { withMs } = {}) {
  const offsetMs = preferences.zone === "local" ? date.getTimezoneOffset() * -60_000 : 0;
  const iso = (ms) => new Date(ms).toISOString();
  const offset = offsetMs ? (offsetMs < 0 ? "−" : "+") + iso(Math.abs(offsetMs)).slice(11, 16) : "";
  return `${iso(+date + offsetMs).slice(0, withMs ? 23 : 19).replace("T", " ")} UTC${offset}`;
}

function formatAge(date) {
  const seconds = Math.floor((Date.now() - date) / 1000);
  const [minutes, hours, days] = [60, 3600, 86_400].map((unit) => Math.floor(seconds / unit));
  if (seconds < -5) return "ahead of this browser’s clock";
  if (seconds < 1) return "just now";
  if (days) return `${days} d ${hours % 24} h ago`;
  if (hours) return `${hours} h ${minutes % 60} min ago`;
  return minutes ? `${minutes} min ago` : `${seconds} s ago`;
}

function showTimes(root) {
  for (const node of root.querySelectorAll("time[datetime], [data-ago]")) {
    const date = new Date(node.dataset.ago ?? node.dateTime);
    if (Number.isNaN(+date) || isSelected(node)) continue;
    if (node.dateTime) node.title = node.dateTime;
    const withMs = "ms" in node.dataset;
    setText(node, node.dateTime ? formatTime(date, { withMs }) : `(${formatAge(date)})`);
  }
}

// A browser would break a line after any hyphen, and so inside an option or a name.
function keepWordsWhole(root) {
  for (const code of root.querySelectorAll(".command code:not(:has(span))")) {
    const parts = code.textContent.split(/(?<= )([\w-]{2,20})(?= |$)/);
    if (parts.length > 200) continue;
    const word = (textContent) => Object.assign(document.createElement("span"), { textContent });
    code.replaceChildren(...parts.map((part, index) => (index % 2 ? word(part) : part)));
  }
}

// An editor has no line numbers, so the line of a syntax error is selected.
function selectFaultyLine(editor) {
  const lines = editor.value.split("\n");
  const before = lines.slice(0, editor.dataset.line - 1);
  const start = before.reduce((length, line) => length + line.length + 1, 0);
  editor.setSelectionRange(start, start + (lines[before.length]?.length ?? 0));
  editor.focus();
}

// The badge of the alarms names the failing tables. Each mark links to its table's alarm.
function markFailing(root) {
  const failing = new Map(Object.entries(JSON.parse(byId("alarms-badge")?.dataset.failing ?? "{}")));
  for (const mark of root.querySelectorAll("[data-if-failing]")) {
    const alarm = failing.get(mark.dataset.ifFailing);
    mark.hidden = !alarm;
    if (!alarm) continue;
    const link = mark.querySelector("a");
    Object.assign(link, { href: `overview#alarm-${alarm.id}`, title: alarm.title });
    setText(link, "cause" in link.dataset ? alarm.title : "Failing");
  }
  for (const option of root.querySelectorAll("select[name=table] option:not([value=''])")) {
    setText(option, option.value + (failing.has(option.value) ? " (failing)" : ""));
  }
}

// Finishes HTML that came from the server.
function decorate(root) {
  showTimes(root);
  keepWordsWhole(root);
  markFailing(root);
}

async function copyCommand(button) {
  const code = button.parentElement.querySelector("code");
  let isCopied = true;
  try {
    await navigator.clipboard.writeText(code.textContent);
  } catch {
    // Plain HTTP has no clipboard API, except on localhost.
    getSelection().selectAllChildren(code);
    isCopied = document.execCommand("copy");
  }
  button.textContent = isCopied ? "Copied" : "Selected";
  setTimeout(() => setText(button, "Copy"), 1500);
}

document.addEventListener("click", ({ target }) => {
  if (target.matches("[data-copy]")) copyCommand(target);
  if (target.matches("[data-back]")) history.back();
  if (target.matches("#skip")) byId("main").focus();
  if (target.matches("[data-check-all]")) {
    const boxes = byId(target.dataset.checkAll).querySelectorAll("[type=checkbox]");
    for (const box of boxes) box.checked = target.checked;
  }
});

// A new table is offered only the resolvers of its type.
document.addEventListener("input", ({ target }) => {
  if (!target.matches("#table-form [name=type]")) return;
  const { resolver, function: name } = target.form.elements;
  resolver.innerHTML = byId(`resolvers-${target.value}`).innerHTML;
  resolver.selectedIndex = 0;
  name.value = "";
});

// A double click must not act twice. The lock ends by itself, because loading can be cancelled.
const RESUBMIT_AFTER_MS = 5000;

document.addEventListener("submit", (event) => {
  if (event.defaultPrevented || event.target.getAttribute("method") !== "post") return;
  if (document.body.ariaBusy) return event.preventDefault();
  document.body.ariaBusy = "true";
  setTimeout(() => (document.body.ariaBusy = null), RESUBMIT_AFTER_MS);
});
addEventListener("pageshow", () => (document.body.ariaBusy = null));

// A fragment that fails says so in its place.
function showFragmentError({ detail: { target, xhr } }) {
  const page = new DOMParser().parseFromString(xhr.responseText, "text/html");
  const note = document.createElement("p");
  note.className = "note bad";
  note.textContent = page.querySelector("#error p")?.textContent ?? "The region does not answer.";
  target.replaceChildren(note);
}

document.addEventListener("htmx:responseError", showFragmentError);
document.addEventListener("htmx:sendError", showFragmentError);
document.addEventListener("htmx:load", () => decorate(document));

onReady(() => {
  for (const name of ["theme", "zone"]) {
    byId(name).value = preferences[name];
    byId(name).addEventListener("change", ({ target }) => {
      preferences[name] = target.value;
      showTimes(document);
      document.dispatchEvent(new Event("console:preferences"));
      storage()?.setItem(name, target.value);
    });
  }
  document.querySelectorAll("textarea[data-line]").forEach(selectFaultyLine);
  decorate(document);
  setInterval(() => showTimes(document), 1000);
});
