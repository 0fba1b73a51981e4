import { access } from "node:fs/promises";
import { RaftError } from "../../../base/errors/errors.ts";
import type { EventData } from "../../../cluster/monitoring/cluster-event.ts";
import type { Verify } from "../../../cluster/options/settings.ts";
import type { PeerId } from "../../../raft/message.ts";
import { StoreReader } from "../../../storage/inspection/read-store.ts";
import { dataFile } from "../../../storage/lmdb/lmdb-file.ts";
import type { Durability } from "../../../storage/store.ts";
import { clearTimeout, setTimeout } from "../../../timers.ts";

/** How many stores are read concurrently. More would only compete for the same disk. */
const MAX_CONCURRENT = 2;

export interface VerificationOptions {
  readonly verify: Exclude<Verify, false>;
  readonly durability: Durability;
  readonly emit: (event: EventData) => void;
}

/**
 * Verifies the stores of a cluster before they are opened. They are read in a child process, because LMDB trusts its
 * file and a damaged page can crash the reader. Small stores share one. A second one starts if a store takes long,
 * because it is large or its disk hangs.
 */
export class Verification {
  readonly #options: VerificationOptions;
  readonly #waiting: ((reader: StoreReader) => void)[] = [];
  #readers = 0;
  /** The readers that have spent longer on their current store than a process takes to start. */
  readonly #slow = new Set<StoreReader>();

  constructor(options: VerificationOptions) {
    this.#options = options;
  }

  /**
   * Resolves once the store of `peer` in the folder `path` is safe to open, which it may be even if the disk rejects
   * writes.
   * @param isNew whether the peer has never run. It may have a store all the same, from a start that was interrupted.
   * @throws RaftError `ERR_STORAGE_CORRUPT`, whose message describes the damage; `ERR_STORAGE_FULL` if there is no free
   * space for the check; `ERR_STORAGE_FAILED` if the check failed for another reason; `ERR_ABORTED` if the signal was
   * aborted, once the process has exited.
   */
  async verify(peer: PeerId, path: string, signal: AbortSignal, isNew = false): Promise<void> {
    if (isNew && !(await exists(dataFile(path)))) return;
    const reader = await this.#enter(signal);
    try {
      await this.#read(reader, peer, path, signal, isNew);
    } finally {
      await this.#leave(reader);
    }
  }

  async #read(reader: StoreReader, peer: PeerId, path: string, signal: AbortSignal, isNew: boolean): Promise<void> {
    const { verify, durability, emit } = this.#options;
    const depth = verify === "full" ? "all" : "ends";
    let hasReported = false;
    const onProgress = (fraction: number) => {
      hasReported = true;
      emit({ type: "verify", peer, fraction });
    };
    let timer: NodeJS.Timeout | undefined;
    // Unlike a fixed limit, this one grows with the load of the machine, which slows small stores too.
    const onBegun = (startMs: number) => {
      clearTimeout(timer);
      timer = setTimeout(() => {
        this.#slow.add(reader);
        this.#addReaderIfNeeded();
      }, startMs);
    };
    const { problems } = await reader
      .read({ path, depth, write: durability, isNew }, { signal, onBegun, onProgress })
      .finally(() => clearTimeout(timer));
    if (hasReported) emit({ type: "verify", peer, fraction: 1 });
    const damage = damageOf(peer, path, problems);
    if (damage !== undefined) throw damage;
  }

  /** Resolves with the reader whose turn it is to read the caller's store. */
  #enter(signal: AbortSignal): Promise<StoreReader> {
    return new Promise((resolve, reject) => {
      const onAbort = () => {
        this.#waiting.splice(this.#waiting.indexOf(enter), 1);
        reject(new RaftError("ERR_ABORTED", "the verification was aborted before it began"));
      };
      const enter = (reader: StoreReader) => {
        signal.removeEventListener("abort", onAbort);
        resolve(reader);
      };
      this.#waiting.push(enter);
      if (signal.aborted) onAbort();
      else signal.addEventListener("abort", onAbort, { once: true });
      this.#addReaderIfNeeded();
    });
  }

  #addReaderIfNeeded(): void {
    if (this.#readers === MAX_CONCURRENT || this.#slow.size < this.#readers) return;
    const next = this.#waiting.shift();
    if (next === undefined) return;
    this.#readers++;
    next(new StoreReader());
  }

  /** Passes the reader to the first waiter, or else closes it. So a verification is pending while a process exists. */
  async #leave(reader: StoreReader): Promise<void> {
    this.#slow.delete(reader);
    const next = this.#waiting.shift();
    if (next !== undefined) return next(reader);
    this.#readers--;
    await reader.close();
  }
}

function exists(file: string): Promise<boolean> {
  return access(file).then(
    () => true,
    () => false,
  );
}

/** The error for the problems that a reading of a store has found. Undefined if there are none. */
export function damageOf(peer: PeerId, path: string, [first, ...others]: readonly string[]): RaftError | undefined {
  if (first === undefined) return undefined;
  const more = others.length === 0 ? "" : `, and ${others.length} more`;
  return new RaftError("ERR_STORAGE_CORRUPT", `the store of ${peer} at ${path} is broken: ${first}${more}`);
}

/** Whether an event says that a peer's store is damaged. */
export function reportsDamage(event: EventData): event is EventData & { readonly type: "scrub" | "given-up" } {
  return (event.type === "scrub" || event.type === "given-up") && event.error?.code === "ERR_STORAGE_CORRUPT";
}
