import { createHash } from "node:crypto";
import type { Outcome } from "../../../base/time/outcome.ts";
import { refusal } from "../errors.ts";
import { checkCost, checkLength } from "./bcrypt.ts";
import { FairQueue } from "./fair-queue.ts";
import type { HashJob } from "./hashing-task.ts";
import { HashingThread } from "./hashing-thread.ts";

/** The most jobs that may be queued. */
const MAX_WAITING = 1_024;
/** The queue's source name for new passwords. Logins use the user's name, which is never empty. */
const NEW_PASSWORDS = "";

interface Waiter extends Outcome<unknown> {
  readonly job: HashJob;
}

/**
 * Hashes and verifies passwords one at a time, in a thread that starts on first use. The methods reject with an
 * EtcdError when the queue overflows, when their signal aborts, and after {@link close}.
 */
export class Passwords {
  readonly #queue = new FairQueue<Waiter>(MAX_WAITING);
  /**
   * The results since the queue was last empty, keyed by a digest of the job: many clients with the same password,
   * right or wrong, cost one hash.
   */
  readonly #verdicts = new Map<string, unknown>();
  #thread: HashingThread | undefined;
  #isBusy = false;
  #isClosed = false;

  /** Returns the hash to store for a password. @throws EtcdError if it is too long. */
  async hash(password: string, signal: AbortSignal): Promise<string> {
    checkLength(password);
    return (await this.#enqueue(NEW_PASSWORDS, { password }, signal)) as string;
  }

  /** Whether a user's password matches what is stored: a bcrypt hash, or a scrypt hash of an earlier version. */
  async verify(user: string, password: string, stored: string, signal: AbortSignal): Promise<boolean> {
    checkCost(stored);
    return (await this.#enqueue(user, { password, stored }, signal)) === true;
  }

  /** Rejects the queued jobs. Resolves when the thread has exited. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (let waiter = this.#queue.take(); waiter; waiter = this.#queue.take()) waiter.reject(refusal("stopped"));
    await this.#thread?.close();
  }

  #enqueue(source: string, job: HashJob, signal: AbortSignal): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw refusal("stopped");
      if (signal.aborted) throw refusal("canceled");
      const waiter = { job, resolve, reject };
      signal.addEventListener("abort", () => {
        this.#queue.delete(source, waiter);
        reject(refusal("canceled"));
      });
      this.#queue.add(source, waiter)?.reject(refusal("tooManyRequests"));
      if (!this.#isBusy) this.#drain();
    });
  }

  async #drain(): Promise<void> {
    this.#isBusy = true;
    for (let waiter = this.#queue.take(); waiter; waiter = this.#queue.take()) {
      await this.#run(waiter.job).then(waiter.resolve, waiter.reject);
    }
    this.#verdicts.clear();
    this.#isBusy = false;
  }

  async #run(job: HashJob): Promise<unknown> {
    if (this.#thread === undefined || this.#thread.hasExited) this.#thread = new HashingThread();
    if (job.stored === undefined) return this.#thread.run(job);
    const digest = createHash("sha256").update(`${job.stored.length} ${job.stored}${job.password}`).digest("base64");
    const verdict = this.#verdicts.get(digest) ?? (await this.#thread.run(job));
    if (this.#verdicts.size >= MAX_WAITING) this.#verdicts.clear();
    this.#verdicts.set(digest, verdict);
    return verdict;
  }
}
