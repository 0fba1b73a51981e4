import type { FrameWriter } from "./frame-writer.ts";
import { DEFAULT_FRAME_BYTES, DEFAULT_WINDOW } from "./frames.ts";

/**
 * No DATA is framed while the socket's backlog is this large. It stays in its stream's queue, where a reset can free
 * it.
 */
export const MAX_BACKLOG_BYTES = 512 << 10;

/** Shares the connection's send window and its socket between streams, round robin. */
export class Scheduler {
  readonly writer: FrameWriter;
  /** The send window of the connection. */
  window = DEFAULT_WINDOW;
  /** The client's SETTINGS_INITIAL_WINDOW_SIZE and SETTINGS_MAX_FRAME_SIZE. */
  initialWindow = DEFAULT_WINDOW;
  maxFrameBytes = DEFAULT_FRAME_BYTES;
  readonly #queue = new Set<{ flush(): void }>();

  constructor(writer: FrameWriter) {
    this.writer = writer;
  }

  /** How long the next DATA frame may be, as far as the connection is concerned. */
  get capacity(): number {
    return this.writer.backlog >= MAX_BACKLOG_BYTES
      ? 0
      : Math.min(this.window, this.maxFrameBytes, MAX_BACKLOG_BYTES / 2);
  }

  /** Schedules `flush` for a later {@link run}. */
  add(sender: { flush(): void }): void {
    this.#queue.add(sender);
  }

  remove(sender: { flush(): void }): void {
    if (this.#queue.size > 0) this.#queue.delete(sender);
  }

  /** Lets streams send while there is capacity. One that adds itself again is visited again. */
  run(): void {
    for (const sender of this.#queue) {
      if (this.capacity <= 0) return;
      this.#queue.delete(sender);
      sender.flush();
    }
  }
}
