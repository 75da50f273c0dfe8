// Edits a JSON object or array field by field. The form's text area still holds the value that is sent.
// JSON.parse would round long numbers, so each name and scalar keeps its source text until it is edited.

// A value with more tokens is edited as JSON.
const FIELD_TOKENS_MAX = 1000;
const EMPTY_VALUES = { text: '""', number: "0", boolean: "false", null: "null", object: "{", array: "[" };
const JSON_NUMBER = String.raw`-?(0|[1-9]\d*)(\.\d+)?([eE][+\-]?\d+)?`;

// A node has the source of its first token, perhaps a name, and children if it is an object or an array.
function parseTree(text) {
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  const tokens = text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|[^\s,:{}[\]]+/g).reverse();
  const next = (name) => {
    const node = newNode(name, tokens.pop());
    if (!node.children) return node;
    while (!"}]".includes(tokens.at(-1))) node.children.push(next(node.source === "{" ? tokens.pop() : null));
    tokens.pop();
    return node;
  };
  return tokens.length > 1 && tokens.length <= FIELD_TOKENS_MAX ? next(null) : null;
}

function newNode(name, source) {
  return { name, source, children: "{[".includes(source) ? [] : null };
}

function printTree({ source, children }, indent = "\n") {
  if (!children) return source;
  const inner = `${indent}  `;
  const lines = children.map((child) => inner + (child.name ? `${child.name}: ` : "") + printTree(child, inner));
  return source + lines.join() + (lines.length ? indent : "") + (source === "{" ? "}" : "]");
}

function typeOf({ source }) {
  return { '"': "text", "{": "object", "[": "array", t: "boolean", f: "boolean", n: "null" }[source[0]] ?? "number";
}

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

function selectOf(words, chosen, properties) {
  return element("select", properties, ...words.map((word) => new Option(word, word, false, word === chosen)));
}

// A text area has only line feeds. Each line that is still there gets its own ending back.
function withLineEndings(original, typed) {
  const lines = [...original.matchAll(/([^\r\n]*)(\r\n|\r|\n|$)/g)].filter((line) => line[2]);
  const usual = lines[0]?.[2] ?? "\n";
  const typedLines = typed.split("\n");
  const last = typedLines.pop();
  const endings = new Map(lines.map(([, text, ending]) => [text, ending]));
  const endingOf = (text, at) => (typedLines.length === lines.length ? lines[at][2] : endings.get(text) ?? usual);
  return typedLines.map((text, at) => text + endingOf(text, at)).join("") + last;
}

function valueControl(node, ariaLabel) {
  const type = typeOf(node);
  const oninput = ({ target }) => (node.source = target.value);
  if (type === "boolean") return selectOf(["true", "false"], node.source, { ariaLabel, oninput });
  if (type === "number") {
    return element("input", { ariaLabel, oninput, value: node.source, required: true, pattern: JSON_NUMBER });
  }
  if (type !== "text") return element("span", {});
  const value = JSON.parse(node.source);
  const area = element("textarea", { ariaLabel, value, rows: 1, className: "growing", spellcheck: false });
  area.oninput = () => (node.source = JSON.stringify(withLineEndings(value, area.value)));
  return area;
}

// The type that the table declares for the field with these names, if any.
function declaredType(declared, names) {
  for (const [pointer, { type, resolver }] of Object.entries(declared)) {
    const parts = pointer.split("/").slice(1).map((part) => part.replaceAll("~1", "/").replaceAll("~0", "~"));
    const fits = parts.length === names.length && parts.every((part, at) => part === "*" || part === names[at]);
    if (fits) return ["max", "min"].includes(resolver) ? resolver : type;
  }
  return null;
}

const announceInput = (control) => control.dispatchEvent(new Event("input", { bubbles: true }));

// Two fields of one name would overwrite each other.
function checkNames(list) {
  const fields = [...list.querySelectorAll(":scope > .member > .name")];
  for (const field of fields) {
    const isRepeated = fields.some((other) => other !== field && other.value === field.value);
    field.setCustomValidity(isRepeated ? "Another field has this name." : "");
  }
}

function memberRow(parent, node, parentNames, declared) {
  const name = node.name ? JSON.parse(node.name) : "element";
  const names = [...parentNames, name];
  const row = element("div", { className: "member" });
  if (node.name) {
    const field = element("input", { className: "name", value: name, ariaLabel: "Name", placeholder: "name" });
    field.required = Boolean(node.isNew);
    field.oninput = () => (node.name = JSON.stringify(field.value));
    row.append(field);
  }
  const type = selectOf(Object.keys(EMPTY_VALUES), typeOf(node), { className: "type", ariaLabel: `Type of ${name}` });
  const declaration = declaredType(declared, names);
  if (declaration && declaration !== "register") type.selectedOptions[0].text = declaration;
  type.onchange = () => {
    Object.assign(node, newNode(node.name, convertedSource(node, type.value)));
    const changed = memberRow(parent, node, parentNames, declared);
    row.replaceWith(changed);
    changed.querySelector(".type").focus();
    announceInput(changed);
  };
  const remove = element("button", { type: "button", className: "remove", ariaLabel: `Remove ${name}` }, "×");
  remove.onclick = () => {
    const list = row.parentElement;
    parent.children.splice(parent.children.indexOf(node), 1);
    row.remove();
    announceInput(list);
  };
  const value = valueControl(node, `Value of ${name}`);
  value.classList.add("content");
  row.append(value, type, remove);
  if (node.children) row.append(memberList(node, names, declared));
  return row;
}

// The text "7" becomes the number 7, and back.
function convertedSource(node, type) {
  if (type === "text" && !node.children && node.source !== "null") return JSON.stringify(node.source);
  const content = node.source.slice(1, -1);
  const isNumber = type === "number" && new RegExp(`^${JSON_NUMBER}$`).test(content);
  const isTrue = type === "boolean" && content === "true";
  return isNumber || isTrue ? content : EMPTY_VALUES[type];
}

function memberList(node, names, declared) {
  const isObject = node.source === "{";
  const add = element("button", { type: "button", className: "small add" }, isObject ? "Add field" : "Add element");
  add.onclick = () => {
    const child = { ...newNode(isObject ? '""' : null, '""'), isNew: true };
    node.children.push(child);
    add.before(memberRow(node, child, names, declared));
    add.previousSibling.firstChild.focus();
    announceInput(add);
  };
  const rows = node.children.map((child) => memberRow(node, child, names, declared));
  const list = element("div", { className: "members" }, ...rows, add);
  list.oninput = () => checkNames(list);
  return list;
}

function addFieldEditor(label) {
  const area = label.querySelector("textarea");
  const editor = element("div", { id: "field-editor" });
  const toggle = element("button", { type: "button", id: "switch-editor", className: "small" });
  const show = (tree) => {
    label.hidden = Boolean(tree);
    editor.hidden = !tree;
    editor.replaceChildren(tree ? memberList(tree, [], JSON.parse(label.dataset.fields || "{}") ?? {}) : "");
    editor.oninput = () => (area.value = printTree(tree));
    toggle.textContent = tree ? "Edit as JSON" : "Edit as fields";
    toggle.hidden = !parseTree(area.value);
  };
  toggle.onclick = () => show(label.hidden ? null : parseTree(area.value));
  area.addEventListener("input", () => (toggle.hidden = !parseTree(area.value)));
  label.before(editor);
  const heading = label.closest(".card").querySelector("header");
  if (heading) heading.append(toggle);
  else editor.before(toggle);
  show(parseTree(area.value));
}

onReady(() => document.querySelectorAll("[data-fields]").forEach(addFieldEditor));
