import { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import { readStore } from "../../storage/inspection/read-store.ts";
import type { Durability } from "../../storage/store.ts";
import type { EventData } from "../shared/protocol.ts";
import type { Verify } from "../shared/settings.ts";

/** How many stores are read at the same time. More would only compete for one disk. */
const MAX_CONCURRENT = 2;

export interface VerificationOptions {
  readonly verify: Exclude<Verify, false>;
  readonly durability: Durability;
  readonly emit: (event: EventData) => void;
}

/**
 * Verifies the stores of a cluster before they are opened. Each is read by a process of its own: LMDB trusts its file,
 * so a damaged page can end the process that reads it.
 */
export class Verification {
  readonly #options: VerificationOptions;
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(options: VerificationOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the store of `peer` in the folder `path` may be opened. It may be opened even if the disk refuses to
   * write.
   * @throws RaftError `ERR_STORAGE_CORRUPT`, whose message says what is damaged; `ERR_STORAGE_FULL` if there is no room
   * for the check; `ERR_STORAGE_FAILED` if the check failed otherwise; `ERR_ABORTED` if the signal was aborted, after
   * the process has ended.
   */
  async verify(peer: PeerId, path: string, signal: AbortSignal): Promise<void> {
    await this.#enter(signal);
    try {
      await this.#read(peer, path, signal);
    } finally {
      this.#leave();
    }
  }

  async #read(peer: PeerId, path: string, signal: AbortSignal): Promise<void> {
    const { verify, durability, emit } = this.#options;
    const depth = verify === "full" ? "all" : "ends";
    let hasReported = false;
    const onProgress = (fraction: number) => {
      hasReported = true;
      emit({ type: "verify", peer, fraction });
    };
    const { problems } = await readStore({ path, depth, write: durability }, { signal, onProgress });
    if (hasReported) emit({ type: "verify", peer, fraction: 1 });
    const [first, ...others] = problems;
    if (first === undefined) return;
    const more = others.length === 0 ? "" : `, and ${others.length} more`;
    throw new RaftError("ERR_STORAGE_CORRUPT", `the store of ${peer} at ${path} is broken: ${first}${more}`);
  }

  async #enter(signal: AbortSignal): Promise<void> {
    if (this.#running < MAX_CONCURRENT) {
      this.#running++;
      return;
    }
    // A verification that ends hands its place to the first one that waits.
    await new Promise<void>((resolve, reject) => {
      const onAbort = () => {
        this.#waiting.splice(this.#waiting.indexOf(enter), 1);
        reject(new RaftError("ERR_ABORTED", "the verification was ended before it began"));
      };
      const enter = () => {
        signal.removeEventListener("abort", onAbort);
        resolve();
      };
      signal.addEventListener("abort", onAbort, { once: true });
      this.#waiting.push(enter);
    });
  }

  #leave(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#running--;
    else next();
  }
}
