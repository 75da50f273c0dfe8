// The search form of items, times from now, and the zone in which a typed time is read.

// The offsets of the chosen zone over ten years, so that a date beyond a change of the clocks is read rightly.
function zoneOffsets() {
  if (preferences.zone !== "local") return "";
  const HOUR_MS = 3_600_000;
  const start = Math.floor(Date.now() / HOUR_MS) * HOUR_MS;
  let offset = -new Date(start).getTimezoneOffset();
  const periods = [`0:${offset}`];
  for (let at = start; at < start + 87_600 * HOUR_MS; at += HOUR_MS) {
    const next = -new Date(at).getTimezoneOffset();
    if (next !== offset) periods.push(`${at}:${next}`);
    offset = next;
  }
  return periods.join();
}

function fillZones(root) {
  for (const field of root.querySelectorAll("input[name=zone]")) field.value = zoneOffsets();
}

function showDistances() {
  for (const node of document.querySelectorAll("[data-age]:not([data-age=''])")) {
    setText(node, formatAge(new Date(node.dataset.age)));
  }
  for (const node of document.querySelectorAll("[data-until]")) {
    const leftMs = new Date(node.dataset.until) - Date.now();
    const left = formatAge(Date.now() - Math.max(leftMs, 1000)).replace(" ago", "");
    setText(node, leftMs > 0 ? `in ${left}` : "expired");
  }
}

document.addEventListener("htmx:load", ({ target }) => fillZones(target));
document.addEventListener("console:preferences", () => {
  fillZones(document);
  for (const field of document.querySelectorAll(".deadline [hx-get]")) htmx.trigger(field, "input");
});

document.addEventListener("change", ({ target }) => {
  // Another table has other fields, so its search begins anew.
  if (target.matches("#find.stack [name=table]")) location.search = new URLSearchParams({ table: target.value });
  if (target.matches("#find.stack [name=reverse]")) target.form.requestSubmit();
});

document.addEventListener("input", ({ target }) => {
  target.closest("#columns")?.removeAttribute("data-inferred");
  target.closest(".element")?.querySelector("[value=set]").classList.add("primary");
  if (target.matches("#look-up input")) target.form.elements.index.selectedIndex ||= 1;
  if (target.matches("#look-up select") && !target.value) {
    for (const field of byId("look-up").querySelectorAll("input")) field.value = "";
  }
});

document.addEventListener("click", (event) => {
  const { target } = event;
  if (target.matches("[data-remove-condition]")) {
    target.closest(".condition").remove();
    byId("find").requestSubmit();
  }
  // The first click only asks.
  if (target.matches("[data-ask]:not(.danger)")) {
    event.preventDefault();
    target.classList.add("danger");
    target.textContent = target.dataset.ask;
  }
});

// The URL names only what the viewer chose.
document.addEventListener("formdata", ({ target, formData }) => {
  if (!target.matches("#find.stack")) return;
  if (target.querySelector("[data-inferred]")) formData.delete("column");
  for (const name of ["prefix", "filter", "index", "equal", "from", "to"]) {
    if (!formData.getAll(name).some(Boolean)) formData.delete(name);
  }
});

onReady(() => {
  fillZones(document);
  showDistances();
  setInterval(showDistances, 1000);
});
