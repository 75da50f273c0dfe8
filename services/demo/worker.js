// This service worker answers with the stored copy of a page's file if its region does not.

const worker = /** @type {ServiceWorkerGlobalScope} */ (/** @type {unknown} */ (self));

worker.addEventListener("fetch", (event) => {
    if (!event.request.url.startsWith(worker.registration.scope)) return;
    const stored = async () => (await caches.match(event.request, { ignoreVary: true })) ?? Response.error();
    event.respondWith(fetch(event.request).catch(stored));
});
