import { Sessions } from "../../machine/sessions.ts";
import { ContentReader } from "../../machine/snapshot-content.ts";
import type { SnapshotInfo } from "../../raft/snapshot-info.ts";
import type { StateRestoration } from "./durable-state.ts";

/**
 * A state under construction from the chunks of the leader's snapshot (§7). The old state stays in use until the new
 * one is complete. Restoring a large snapshot in one go would keep the peer from its inbox for a second or more.
 */
export class IncomingState {
  readonly info: SnapshotInfo;
  readonly #content = new ContentReader();
  readonly #state: StateRestoration;

  constructor(info: SnapshotInfo, state: StateRestoration) {
    this.info = info;
    this.#state = state;
  }

  /**
   * Adds the next chunk, which must not be modified afterwards.
   * @throws what the state machine throws, or Error if the bytes are not a valid snapshot. This object is then
   * unusable.
   */
  add(chunk: Uint8Array): void {
    const part = this.#content.add(chunk);
    if (part.byteLength > 0) this.#state.add(part);
  }

  /**
   * Installs the new state in the state machine. @returns its sessions. @throws as `add` does, leaving the old state
   * intact.
   */
  finish(): Sessions {
    const { sessions, lacks } = this.#content;
    if (sessions === undefined) throw new Error(`a snapshot that ends ${lacks} bytes too early`);
    const restored = Sessions.restore(sessions);
    this.#state.finish(restored);
    return restored;
  }

  /** Discards the new state, unless it was finished. */
  end(): void {
    this.#state.end?.();
  }
}
