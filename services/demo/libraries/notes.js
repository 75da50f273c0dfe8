// The libraries of the notes. A browser gets their bundle, vendor/notes.min.js, in place of this file.

export { default as PouchDB } from "pouchdb-browser";
