import type { SetResult } from "../kv/map/key-value-types.ts";

/** The outcome of a `set` that has succeeded. Peers keep and send the version alone, and its result is made when it is read. */
export class NewVersion {
  readonly version: number;
  readonly threw = undefined;

  constructor(version: number) {
    this.version = version;
  }

  get result(): SetResult {
    return succeeded(this.version);
  }
}

/** The result of a `set` that has given its key this version. */
export function succeeded(version: number): SetResult {
  return { ok: true, version };
}
