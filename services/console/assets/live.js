// Live updates: one event stream per visible tab, patched into the page in place.
// Nodes are kept wherever possible, and with them focus, selection, scrolling and typed text.

const SILENCE_MS = 4000;
const RECONNECT_MS = 1000;
const BUSY_RECONNECT_MS = 5000;

const CONNECTION_STATES = {
  connecting: ["idle", "Connecting"],
  live: ["idle", "Auto-refresh"],
  paused: ["idle", "Paused"],
  busy: ["warn", "No refresh"],
  fault: ["warn", "No refresh"],
  lost: ["bad", "No answer"],
};

// Selected text is left alone, so its update is repeated once the selection has ended.
let deferredHtml = null;

// A form's `id` property is shadowed by an input of that name.
const keyOf = (node) => node.getAttribute?.("id");

// Makes `node` equal to `next`, except for the parts that the user or a script owns.
function patch(node, next) {
  if (node.nodeType !== Node.ELEMENT_NODE) {
    if (node.data !== next.data && !isSelected(node)) node.data = next.data;
    return;
  }
  for (const name of new Set([...node.getAttributeNames(), ...next.getAttributeNames()])) {
    const value = next.getAttribute(name);
    if (name === "open" || node.getAttribute(name) === value) continue;
    if (value === null) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
  if (!node.matches("[data-keep], [data-copy], textarea")) patchChildren(node, next);
}

// Children are matched by id, and otherwise by position and kind.
function patchChildren(parent, next) {
  const wanted = new Set([...next.childNodes].map(keyOf));
  const keyed = new Map();
  for (const child of [...parent.childNodes].filter(keyOf)) {
    if (wanted.has(keyOf(child))) keyed.set(keyOf(child), child);
    else child.remove();
  }
  let index = 0;
  const current = () => parent.childNodes[index] ?? null;
  for (const child of [...next.childNodes]) {
    let match = keyed.get(keyOf(child));
    keyed.delete(keyOf(child));
    if (match) {
      while (!keyOf(current())) current().remove();
      // A moved node loses its focus, so the others move around it.
      const isInUse = match.contains(document.activeElement) || isSelected(match);
      while (isInUse && current() !== match) match.after(match.previousSibling);
      if (current() !== match) current().before(match);
    } else if (!keyOf(child) && current() && !keyOf(current())) {
      match = current();
    }
    if (match?.nodeName === child.nodeName) patch(match, child);
    else parent.insertBefore(child, current());
    index += 1;
  }
  while (current()) current().remove();
}

function update(html) {
  deferredHtml = getSelection().isCollapsed ? null : html;
  const template = document.createElement("template");
  template.innerHTML = html;
  decorate(template.content);
  for (const next of template.content.querySelectorAll("[data-live]")) {
    const node = byId(keyOf(next));
    if (node) patch(node, next);
  }
  document.dispatchEvent(new Event("console:updated"));
}

function updateAlarms(html) {
  const next = new DOMParser().parseFromString(html, "text/html").body.firstChild;
  patch(byId("alarms-badge"), next);
  markFailing(document);
}

// The element that holds the stream, its source, and the timer for silence or reconnection.
const stream = { element: null, source: null, timer: 0, heardAt: new Date() };

function showConnection(state, warning = "") {
  const [tone, label] = CONNECTION_STATES[state];
  byId("connection").dataset.state = state;
  byId("connection").className = `badge ${tone}`;
  // A page without updates only watches whether its region answers.
  const isStatic = byId("connection").dataset.events === "events";
  setText(byId("connection"), isStatic && state === "live" ? "Connected" : label);
  setText(byId("stale"), warning);
  byId("stale").hidden = !warning;
  byId("offline").hidden = state !== "lost";
  byId("content").classList.toggle("outdated", state === "lost");
  byId("alarms-badge")?.classList.toggle("outdated", ["lost", "busy"].includes(state));
}

function schedule(action, ms) {
  clearTimeout(stream.timer);
  stream.timer = setTimeout(action, ms);
}

function disconnect() {
  clearTimeout(stream.timer);
  stream.source?.close();
  stream.element?.remove();
}

function connect() {
  disconnect();
  if (document.hidden) return showConnection("paused");
  stream.element = document.createElement("div");
  stream.element.hidden = true;
  stream.element.setAttribute("hx-ext", "sse");
  stream.element.setAttribute("sse-connect", byId("connection").dataset.events);
  stream.element.setAttribute("sse-swap", "page,alarms,beat,fault,busy,ended");
  document.body.append(stream.element);
  htmx.process(stream.element);
  schedule(lose, SILENCE_MS);
}

function lose() {
  disconnect();
  byId("offline").querySelector("time").dateTime = stream.heardAt.toISOString();
  showTimes(byId("offline"));
  showConnection("lost");
  schedule(connect, RECONNECT_MS);
  if (byId("logout")) checkSession();
}

function showLogin() {
  disconnect();
  const page = (location.origin + location.pathname).slice(document.baseURI.length);
  location.assign(`login?next=${encodeURIComponent(page + location.search)}`);
}

// A refused stream looks like a broken one. The login page redirects only while the session lasts.
async function checkSession() {
  const options = { redirect: "manual", signal: AbortSignal.timeout(SILENCE_MS) };
  const response = await fetch("login", options).catch(() => null);
  if ([200, 401].includes(response?.status)) showLogin();
}

function receive(event) {
  // The swap of htmx would replace nodes.
  event.preventDefault();
  const { type, data } = event.detail;
  if (type === "ended") return showLogin();
  if (type === "alarms") return updateAlarms(data);
  if (type === "busy") {
    disconnect();
    showConnection("busy", "Too many console tabs are open on this region. Reload to update this one.");
    return schedule(connect, BUSY_RECONNECT_MS);
  }
  schedule(lose, SILENCE_MS);
  if (type === "fault") return showConnection("fault", `This page cannot be updated: ${data}`);
  stream.heardAt = new Date();
  showConnection("live");
  if (type === "page") update(data);
  else if (deferredHtml && getSelection().isCollapsed) update(deferredHtml);
}

htmx.createEventSource = (url) => (stream.source = new EventSource(url));

// htmx would log a broken stream as an error and retry ever more slowly. The page handles it.
document.addEventListener("htmx:sseOpen", () => (stream.source.onerror = () => schedule(lose, 250)));
document.addEventListener("htmx:sseError", lose);
document.addEventListener("htmx:sseBeforeMessage", receive);

onReady(() => {
  document.addEventListener("visibilitychange", connect);
  connect();
});
