import { invariant, RaftError } from "../../../base/errors/errors.ts";
import { formatBytes } from "../../../base/quantities.ts";
import { type Clock, sleep } from "../../../base/time/clock.ts";
import { isRefusal } from "../connection/etcd.ts";
import type { Sizes } from "../log/log-sizes.ts";
import type { PrefixClient } from "../log/stored-log.ts";
import { compactInSteps, compactionRefused, disarm, sweep } from "./reclaim.ts";
import { CHUNK_BYTES } from "./snapshot-writer.ts";

/** How often etcd's size is polled, in milliseconds: while commands are written, and while they are held. */
const POLL_MS = 2_000;
const TIGHT_POLL_MS = 250;
/** How long commands are held without snapshot progress before they are refused, in milliseconds. */
const HOLD_MS = 2_000;
/** The minimum interval between defragmentations, in milliseconds. */
const DISARM_MS = 10_000;
/** The fraction of the quota left free for other keys, etcd's own overhead and commands in flight. */
const RESERVE = 1 / 8;
/** The fraction of the quota that one compaction step may copy. */
const COMPACTION_STEP = 1 / 32;

export interface QuotaOptions extends PrefixClient {
  readonly clock: Clock;
  /** etcd's `--quota-backend-bytes`. */
  readonly quotaBytes: number;
  /** Whether this host may compact and defragment etcd. */
  readonly compacts: boolean;
  readonly sizes: () => Sizes;
  /** Backpressure: holds or releases commands. */
  readonly onHold: (isOn: boolean) => void;
  /**
   * Called with the error for new commands when etcd stays nearly full or the reason changes, and with undefined once
   * there is space again.
   */
  readonly onChange: (error: RaftError | undefined) => void;
  /** Called repeatedly while commands are held. etcd accounts for freed pages only after a write. */
  readonly onTight: (snapshotFits: boolean) => void;
  readonly warn: (message: string) => void;
}

/**
 * Reserves space in etcd for the next snapshot, without which the log could never be truncated. Its size is estimated
 * as the last snapshot plus the log. Commands are held when it would not fit in the quota, and refused if that
 * persists.
 */
export class Quota {
  readonly #options: QuotaOptions;
  /**
   * The bytes in etcd at the last poll, other than the snapshot, the log and a snapshot in progress: history, other
   * keys and overhead.
   */
  #others = 0;
  /** The sizes at the last update. */
  #sizes: Sizes = { generation: 0, snapshot: 0, log: 0 };
  /** The bytes of the snapshot in progress at the last poll. */
  #written = 0;
  #polled = { at: Number.NEGATIVE_INFINITY, generation: -1, log: 0 };
  /** The generation of the last snapshot for which the history was compacted. */
  #compacted = -1;
  /** A revision up to which compaction has little to copy. */
  #compactedTo = 0;
  #disarmedAt = Number.NEGATIVE_INFINITY;
  /** Whether etcd has raised its NOSPACE alarm, as far as this host knows. */
  #isAlarmed = false;
  /** Why space could not be reclaimed. */
  #obstacle = "";
  #isHeld = false;
  #error: RaftError | undefined;
  #isPolling = false;
  #isOver = false;

  constructor(options: QuotaOptions) {
    this.#options = options;
  }

  /** The error for new commands. Undefined while there is space. */
  get error(): RaftError | undefined {
    return this.#error;
  }

  /** The log size at which a snapshot is due, leaving half of the free space for commands that arrive meanwhile. */
  get maxLogBytes(): number {
    const { quotaBytes, sizes } = this.#options;
    return Math.max(quotaBytes / 64, (quotaBytes * (1 - RESERVE) - 2 * sizes().snapshot) / 4);
  }

  /**
   * Whether the next snapshot would fit in the quota. If this host can disarm etcd's alarm, it optimistically assumes
   * the size of the last one.
   */
  get snapshotFits(): boolean {
    const { quotaBytes, compacts, sizes } = this.#options;
    return !this.#isAlarmed && this.#needed - (compacts ? sizes().log : 0) < quotaBytes * (1 - RESERVE / 4);
  }

  /** The log or the snapshot has changed. */
  update(): void {
    const { clock, quotaBytes, sizes } = this.#options;
    const [before, { generation, log }] = [this.#sizes, sizes()];
    this.#sizes = sizes();
    // The data that a snapshot replaced stays in etcd's history.
    if (generation !== before.generation) {
      this.#others += before.snapshot + Math.max(0, before.log - log);
      this.#compactedTo = Math.max(this.#compactedTo, before.generation);
    }
    const polled = this.#polled;
    this.#hold(this.#isTight);
    const isStale =
      clock.now() - polled.at >= POLL_MS || generation !== polled.generation || log - polled.log > quotaBytes / 64;
    if ((isStale || this.#isHeld) && !this.#isPolling) void this.#watch();
  }

  /** etcd has reported that it has reached its quota. */
  alarmed(): void {
    this.#isAlarmed = true;
    this.update();
  }

  /** Deletes the keys that the last snapshot has replaced and, if this host may, all of etcd's history. @throws EtcdError */
  async removeObsolete(): Promise<void> {
    const { compacts, quotaBytes } = this.#options;
    const revision = await sweep(this.#options);
    if (!compacts) return;
    const steps = Math.ceil(this.#needed / (quotaBytes * COMPACTION_STEP));
    await compactInSteps(this.#options, this.#compactedTo, revision, Math.max(1, steps));
    this.#compactedTo = revision;
  }

  end(): void {
    this.#isOver = true;
  }

  /** etcd's size once the next snapshot is complete. */
  get #needed(): number {
    const { snapshot, log } = this.#options.sizes();
    return this.#others + 2 * (snapshot + log);
  }

  get #isTight(): boolean {
    return this.#isAlarmed || this.#needed > this.#options.quotaBytes * (1 - RESERVE);
  }

  #hold(isOn: boolean): void {
    if (isOn === this.#isHeld) return;
    this.#isHeld = isOn;
    if (!isOn && this.#error !== undefined) this.#setError(undefined);
    this.#options.onHold(isOn);
  }

  #setError(error: RaftError | undefined): void {
    invariant(error === undefined || this.#isHeld, () => "commands are refused although etcd has space");
    if (error?.message === this.#error?.message) return;
    this.#error = error;
    this.#options.onChange(error);
  }

  /** Polls once, and keeps polling while commands are held. */
  async #watch(): Promise<void> {
    const { clock, onTight } = this.#options;
    this.#isPolling = true;
    for (let advancedAt = clock.now(); !this.#isOver;) {
      const [written, generation] = [this.#written, this.#polled.generation];
      await this.#poll();
      if (await this.#reclaim()) await this.#poll();
      if (this.#isOver) return;
      this.#hold(this.#isTight);
      if (!this.#isHeld) break;
      if (this.#written > written || this.#polled.generation !== generation) advancedAt = clock.now();
      if (this.#error !== undefined || clock.now() - advancedAt >= HOLD_MS) this.#setError(this.#full());
      onTight(this.snapshotFits);
      await sleep(clock, this.#error === undefined ? TIGHT_POLL_MS : POLL_MS);
    }
    this.#isPolling = false;
  }

  async #poll(): Promise<void> {
    const { requests, layout, clock, sizes, warn } = this.#options;
    const before = sizes();
    this.#polled = { at: clock.now(), generation: before.generation, log: before.log };
    try {
      const status = await requests.etcd.call("Status", {}).catch((error: unknown) => {
        if (!isRefusal(error)) throw error;
        warn(
          `etcd refuses to report its size (${error.message}), so only this log's own keys count against etcd.quotaBytes. ` +
            "In etcd 3.5.28 to 3.5.31 and 3.6.0 to 3.6.11 this requires the root role",
        );
      });
      const { count } = await requests.etcd.call("Range", {
        ...layout.chunks(before.generation + 1),
        count_only: true,
      });
      const { generation, snapshot } = sizes();
      this.#written = count * CHUNK_BYTES;
      if (generation !== before.generation) return;
      this.#others = Math.max(0, (status?.dbSizeInUse || status?.dbSize || 0) - snapshot - before.log - this.#written);
      // Without a status, the next write reveals whether the alarm is still raised.
      const { errors = [], dbSize = 0 } = status ?? {};
      this.#isAlarmed = errors.some((text) => text.includes("NOSPACE")) || dbSize >= this.#options.quotaBytes;
    } catch {
      // Keep the previous estimate until the next poll.
    }
  }

  /** @returns whether anything was attempted. */
  async #reclaim(): Promise<boolean> {
    const { compacts, quotaBytes, clock, warn } = this.#options;
    const { generation } = this.#polled;
    // While there is plenty of space, keep the history for lagging hosts.
    const isWorthIt = this.#isTight || (generation !== this.#compacted && this.#needed > quotaBytes / 2);
    const isWaitingForSnapshot = this.#written > 0 && generation === this.#compacted && this.#error === undefined;
    if (!isWorthIt || isWaitingForSnapshot) return false;
    this.#compacted = generation;
    try {
      await this.removeObsolete();
      if (compacts && this.#isAlarmed && clock.now() - this.#disarmedAt >= DISARM_MS) {
        this.#disarmedAt = clock.now();
        await disarm(this.#options);
        this.#isAlarmed = false;
      }
      this.#obstacle = "";
    } catch (error) {
      if (!isRefusal(error)) return true;
      this.#obstacle = compactionRefused(error);
      warn(this.#obstacle);
    }
    return true;
  }

  #full(): RaftError {
    const { quotaBytes, compacts, sizes } = this.#options;
    const { snapshot, log } = sizes();
    const raise = "raise its --quota-backend-bytes and etcd.quotaBytes";
    const why = this.#isAlarmed
      ? "etcd has reached its quota, and refuses all writes"
      : `etcd uses ${formatBytes(this.#others + snapshot + log)} of the ${formatBytes(quotaBytes)} that etcd.quotaBytes allows, and the rest is reserved for the next snapshot`;
    const manual = this.#isAlarmed ? "Run etcdctl compact, defrag and alarm disarm" : "Compact etcd's history";
    const advice = compacts && this.#obstacle === "" ? `Delete other keys, or ${raise}` : `${manual}, or ${raise}`;
    return new RaftError("ERR_STORAGE_FULL", [why, this.#obstacle, advice].filter((part) => part !== "").join(". "));
  }
}
