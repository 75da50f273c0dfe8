// The libraries of the editor. A browser gets their bundle, vendor/editor.min.js, in place of this file.

export { standardKeymap } from "@codemirror/commands";
export { EditorState } from "@codemirror/state";
export { EditorView, keymap, placeholder } from "@codemirror/view";
export { yCollab, yUndoManagerKeymap } from "y-codemirror.next";
export { IndexeddbPersistence } from "y-indexeddb";
export { Awareness } from "y-protocols/awareness";
export { WebsocketProvider } from "y-websocket";
export { Doc } from "yjs";
