import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { clearTimeout, setTimeout } from "../../../timers.ts";

interface Job {
  readonly run: () => Promise<void>;
  readonly reject: (error: unknown) => void;
}

/**
 * Runs tasks of file I/O one at a time. A call into a hung mount cannot be cancelled, and blocks one of the four threads
 * of libuv's pool, which the whole process shares. With this queue, a mount blocks at most one.
 */
export class FileQueue {
  readonly #stallMs: number;
  /** The running job, then the waiting ones. A job leaves when its caller has an answer. */
  readonly #jobs = new Set<Job>();
  #state: "idle" | "busy" | "stalled" = "idle";

  /** @param stallMs if a task takes longer, it fails, and so does every other until it has returned. */
  constructor(stallMs: number) {
    this.#stallMs = stallMs;
  }

  /** Settles like the task, or rejects after a stall or with the signal's reason. A task that has begun runs on. */
  run<Result>(task: () => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      if (this.#state === "stalled") throw this.#stall();
      const leave = () => {
        this.#jobs.delete(job);
        forgetAbort(signal, abort);
      };
      const abort = () => job.reject(signal?.reason);
      const job: Job = {
        run: () => task().then(resolve, reject).then(leave),
        reject: (error) => {
          leave();
          reject(error);
        },
      };
      whenAborted(signal, abort);
      this.#jobs.add(job);
      if (this.#state === "idle") void this.#drain();
    });
  }

  async #drain(): Promise<void> {
    // The iteration includes what is added during it.
    for (const job of this.#jobs) {
      this.#state = "busy";
      const timer = setTimeout(() => {
        this.#state = "stalled";
        for (const { reject } of this.#jobs) reject(this.#stall());
      }, this.#stallMs);
      await job.run();
      clearTimeout(timer);
    }
    this.#state = "idle";
  }

  #stall(): Error {
    return new Error(`the file system has not answered for ${this.#stallMs / 1_000} s. Check its disk or its mount`);
  }
}
