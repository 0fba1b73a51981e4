import { readdir, rm, writeFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { join } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { removeTree } from "../../base/system/busy-files.ts";
import { sharesPidNamespace } from "../../storage/lock/holder.ts";
import { type LivenessSocket, openLivenessSocket } from "../../storage/lock/liveness-socket.ts";
import { clearInterval, setInterval } from "../../timers.ts";
import { newSocketName, proofFile } from "./files.ts";
import { askAll, serially, survey } from "./survey.ts";

const CHECK_EVERY_MS = 1_000;

/** The sockets on which one process accepts others: one in each directory, so that any of them leads to it. */
export class Sockets {
  readonly #name = newSocketName();
  readonly #open = new Map<string, LivenessSocket>();
  readonly #onConnection: (socket: Socket, directory: string) => void;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(onConnection: (socket: Socket, directory: string) => void) {
    this.#onConnection = onConnection;
  }

  /** @throws RaftError `ERR_STORAGE_FAILED` if there are directories, but a socket can be created in none. */
  async open(directories: readonly string[]): Promise<void> {
    const { results, errors } = await askAll(directories, (directory) => this.#listen(directory));
    if (results.length > 0 || directories.length === 0) return;
    const advice = "the directory must be writable, on a file system that supports Unix domain sockets";
    const flag = process.permission === undefined ? "" : ". With --permission it also needs --allow-net";
    const message = `attach: cannot create a socket in ${directories.join(", ")}; ${advice}${flag}`;
    throw new RaftError("ERR_STORAGE_FAILED", message, { cause: errors[0] });
  }

  /** From now on, creates the socket in each directory that this process has locked, and that lacks it. */
  keepIn(directories: readonly string[]): void {
    const idle = new Set(directories);
    this.#timer = setInterval(() => {
      for (const directory of idle) {
        idle.delete(directory);
        // The next check tries again.
        void serially(directory, () => this.#check(directory))
          .catch(() => {})
          .then(() => idle.add(directory));
      }
    }, CHECK_EVERY_MS);
  }

  /** Removes the sockets. It does not settle while a disk that has one hangs. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    const remove = async (directory: string, socket: LivenessSocket) => {
      await removeTree(join(directory, this.#name));
      socket.close();
    };
    await Promise.allSettled(Array.from(this.#open, ([path, socket]) => serially(path, () => remove(path, socket))));
  }

  async #check(directory: string): Promise<void> {
    if ((await readdir(directory)).includes(this.#name)) return;
    const { holder } = await survey(directory);
    if (holder?.pid !== process.pid || !sharesPidNamespace(holder)) return;
    await this.#listen(directory);
  }

  async #listen(directory: string): Promise<void> {
    // A disk may answer reads from the cache although its writes hang.
    const trial = proofFile(directory, `${this.#name}.trial`);
    await writeFile(trial, "");
    try {
      if (!this.#isClosed) this.#bind(directory);
    } finally {
      // Until the socket exists, this file keeps a refused start from removing the directory.
      await rm(trial, { force: true });
    }
  }

  #bind(directory: string): void {
    this.#open.get(directory)?.close();
    this.#open.delete(directory);
    const open = () => openLivenessSocket(directory, this.#name, (socket) => this.#onConnection(socket, directory));
    // A new holder of the lock removes a socket that it finds between `bind` and `listen`.
    const socket = open() ?? open() ?? open();
    if (socket === undefined) throw new RaftError("ERR_STORAGE_FAILED", `cannot listen in ${directory}`);
    this.#open.set(directory, socket);
  }
}
