import type { ServerResponse } from "node:http";
import type { Supervisor } from "../../actors/app/supervisor.ts";
import { monotonicNow } from "../../base/time/monotonic.ts";
import type { PeerId } from "../../raft/message.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import type { Controls } from "./controls.ts";
import { flightsOf } from "./flows.ts";
import type { Flight, Moment } from "./frame.ts";
import { Moments } from "./moments.ts";
import { Sampler } from "./sampler.ts";

/** The time between two frames, in milliseconds. */
const FRAME_MS = 200;
/** How many events are kept for browsers that connect later. */
const MAX_RECENT = 200;
/** The maximum number of in-flight messages drawn per frame. More would be indistinguishable. */
const MAX_FLIGHTS = 100;
/** Backpressure limit, in bytes: a browser misses frames while more than this is buffered for it. */
const MAX_UNSENT_BYTES = 1 << 20;

/**
 * Sends frames to all connected browsers. While there are none, the peers do not trace their steps, and only the
 * supervisor's latest events are kept.
 */
export class LiveFeed {
  readonly #watched = Promise.withResolvers<void>();
  /** Resolves when the first browser connects, or when the feed ends. */
  readonly watched = this.#watched.promise;
  /** Resolves when the supervisor has stopped or `end` was called. */
  readonly ended: Promise<void>;
  readonly #supervisor: Supervisor;
  readonly #controls: Controls;
  readonly #viewers = new Set<ServerResponse>();
  /** The last messages about the active faults and the test file that each browser was sent. */
  readonly #sent = new WeakMap<ServerResponse, readonly string[]>();
  readonly #over = new AbortController();
  #recent: Moment[] = [];
  /** What happened since the last frame. */
  readonly #pending = new Moments();
  #flights: Flight[] = [];
  readonly #repairing = new Set<PeerId>();
  /** When `#pending` was last drained into a frame. */
  #takenAt = Number.POSITIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  constructor(supervisor: Supervisor, controls: Controls) {
    this.#controls = controls;
    this.#supervisor = supervisor;
    this.ended = this.#follow();
  }

  /** Adds a browser, and sends it the recent events first. */
  add(viewer: ServerResponse): void {
    if (this.#over.signal.aborted) {
      viewer.end();
      return;
    }
    // Later events are part of the next frame.
    const recent = this.#recent.filter(({ at }) => at < this.#takenAt);
    viewer.write(messageOf("recent", recent));
    viewer.write(messageOf("setup", this.#controls.setup));
    this.#viewers.add(viewer);
    viewer.on("close", () => this.#viewers.delete(viewer));
    // A connection may break while a frame is written to it.
    viewer.on("error", () => this.#viewers.delete(viewer));
    this.#watched.resolve();
    if (this.#timer === undefined) this.#show();
  }

  /** Sends the result of a request that was answered before it had settled. Its browser listens for `id`. */
  report(id: string, result: object): void {
    if (!this.#over.signal.aborted) for (const viewer of this.#viewers) viewer.write(messageOf(id, result));
  }

  /** Closes all browser connections. */
  end(): void {
    this.#over.abort();
  }

  /** Collects the supervisor's recent events until the feed ends. */
  async #follow(): Promise<void> {
    for await (const event of this.#supervisor.events({ signal: this.#over.signal })) {
      if (event.type === "trace" || event.type === "applied") continue;
      if (event.type === "repair") this.#repairing[event.stage === "started" ? "add" : "delete"](event.peer);
      const moments = new Moments();
      moments.add(event, monotonicNow());
      this.#recent = [...this.#recent, ...moments.take()].slice(-MAX_RECENT);
    }
    this.#over.abort();
    clearTimeout(this.#timer);
    this.#watched.resolve();
    for (const viewer of this.#viewers) viewer.end(messageOf("over", {}));
  }

  /** Sends frames until the last browser disconnects. */
  #show(): void {
    const unwatched = new AbortController();
    const sampler = new Sampler(this.#supervisor);
    this.#watch(AbortSignal.any([this.#over.signal, unwatched.signal])).finally(() => sampler[Symbol.dispose]());
    const next = () => {
      this.#timer = setTimeout(async () => {
        if (this.#viewers.size === 0) {
          unwatched.abort();
          this.#takenAt = Number.POSITIVE_INFINITY;
          this.#timer = undefined;
          return;
        }
        // Sampling fails only when the supervisor stops, which also ends the feed.
        this.#takenAt = monotonicNow();
        const news = { moments: this.#pending.take(), flights: this.#flights.splice(0).slice(0, MAX_FLIGHTS) };
        const frame = await sampler.sample({ ...news, repairing: [...this.#repairing] }).catch(() => undefined);
        const faults = await this.#controls.activeFaults().catch(() => undefined);
        if (frame === undefined || faults === undefined || this.#over.signal.aborted) return;
        this.#send(messageOf("frame", frame), [
          messageOf("faults", faults),
          messageOf("test", this.#controls.testFile),
        ]);
        next();
      }, FRAME_MS);
    };
    next();
  }

  /** @param states the messages that a browser gets only when they change. */
  #send(frame: string, states: readonly string[]): void {
    for (const viewer of this.#viewers) {
      if (viewer.writableLength >= MAX_UNSENT_BYTES) continue;
      const changed = states.filter((state, at) => state !== this.#sent.get(viewer)?.[at]);
      viewer.write(changed.join("") + frame);
      this.#sent.set(viewer, states);
    }
  }

  /** Collects all events, including the peers' steps, until the signal aborts. */
  async #watch(signal: AbortSignal): Promise<void> {
    this.#takenAt = monotonicNow();
    this.#pending.take();
    this.#flights = [];
    this.#supervisor.debugStates.clear();
    for await (const event of this.#supervisor.events({ signal, trace: true })) {
      this.#pending.add(event, monotonicNow());
      if (this.#controls.setup.delayMs > 0 && this.#flights.length < MAX_FLIGHTS)
        this.#flights.push(...flightsOf(event));
    }
  }
}

/** Formats a server-sent event. The JSON contains no line breaks, so one `data` line is enough. */
function messageOf(name: string, data: unknown): string {
  return `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`;
}
