import { createHash } from "node:crypto";
import { runToEnd } from "../../base/run-to-end.ts";

/** Identifies a snapshot without keeping it, however it is split into chunks. */
export class SnapshotDigest {
  readonly #hash = createHash("sha256");

  static of(chunks: Iterable<Uint8Array>): string {
    const digest = new SnapshotDigest();
    runToEnd(digest.pass(chunks));
    return digest.finish();
  }

  /** Passes on the chunks, and adds each as it is read. */
  *pass(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
    for (const chunk of chunks) {
      this.#hash.update(chunk);
      yield chunk;
    }
  }

  finish(): string {
    return this.#hash.digest("hex");
  }
}
