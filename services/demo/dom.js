// Finds and copies the elements of a page. Users' text enters them only as `textContent` or `value`.

/**
 * Returns the element that the page's HTML promises.
 * @template {Element} T
 * @param {string} selector
 * @param {new () => T} type
 * @param {ParentNode} within
 */
export function find(selector, type, within = document) {
    const element = within.querySelector(selector);
    if (!(element instanceof type)) throw new Error(`The page lacks ${selector}`);
    return element;
}

/**
 * Returns a copy of a template's element.
 * @param {string} selector
 */
export function instantiate(selector) {
    return find("*", HTMLElement, document.importNode(find(selector, HTMLTemplateElement).content, true));
}

/**
 * Returns the message of anything thrown. PouchDB also throws plain objects.
 * @param {unknown} error
 */
export function messageOf(error) {
    return String(error instanceof Object && "message" in error ? error.message : error);
}

/**
 * Handles a form in the page. Ctrl+Enter submits it from a text area.
 * @param {HTMLFormElement} form
 * @param {() => unknown} handle
 */
export function onSubmit(form, handle) {
    form.onsubmit = (event) => {
        event.preventDefault();
        handle();
    };
    form.onkeydown = (event) => {
        if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) form.requestSubmit();
    };
}

// A write that the browser's storage refuses must not look saved.
window.addEventListener("unhandledrejection", (event) => {
    find("#failure", HTMLElement).textContent = `The last action failed: ${messageOf(event.reason)}`;
});
