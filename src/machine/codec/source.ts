/** Encoded commands with a cached view of their bytes. Creating a view is slow, so the commands of a batch share one. */
export class Source {
  bytes: Uint8Array = new Uint8Array();
  view: DataView = new DataView(this.bytes.buffer);
  #buffer = this.bytes.buffer;
  #offset = 0;

  /** Switches to these bytes. */
  switchTo(bytes: Uint8Array): void {
    if (bytes === this.bytes) return;
    this.bytes = bytes;
    this.#buffer = bytes.buffer;
    this.#offset = bytes.byteOffset;
    this.view = new DataView(this.#buffer, this.#offset, bytes.length);
  }

  /** Copies the bytes from `start` to `end`. */
  copy(start: number, end: number, target: Uint8Array, at: number): void {
    // `subarray` is 50 % slower.
    setBytes.call(target, new Uint8Array(this.#buffer, this.#offset + start, end - start), at);
  }
}

/** V8 would look this method up for each call. */
const setBytes = Uint8Array.prototype.set;
