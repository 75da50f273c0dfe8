// PouchDB's types declare a Buffer that predates the type parameter of Uint8Array. This restores Node's.

interface Buffer<TArrayBuffer extends ArrayBufferLike = ArrayBufferLike> {
    readonly buffer: TArrayBuffer;
}
