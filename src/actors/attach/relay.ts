import { MessageChannel, type MessagePort, type Worker } from "node:worker_threads";
import { withTimeout } from "../../base/time/with-timeout.ts";
import { Control } from "../../cluster/threads/control.ts";
import { spawnThread } from "../../cluster/threads/thread.ts";
import type { RelayApi, RelayData } from "./relay-thread.ts";

/** How long `close` waits for each of its steps, which a hung disk can block. */
const CLOSE_MS = 5_000;

/** What a relay needs before its process is the owner. */
export type RelayOptions = Pick<RelayData, "directories" | "machine" | "maxPendingBytes">;

/** The sockets of a process that owns a cluster or tries to, and the thread that serves them; see relay-thread.ts. */
export class Relay {
  /** The port for `Supervisor.feedRelay`. Connections wait until it is fed. */
  readonly feed: MessagePort;
  /** Resolves when the thread has ended. */
  readonly ended: Promise<unknown>;
  readonly #worker: Worker;
  readonly #control: Control<RelayApi>;

  /**
   * Resolves once it listens in the directories that are `present`. The others follow when this process has locked them.
   * @throws RaftError as `Listener.open` does; the error of a thread that cannot start.
   */
  static async open(options: RelayOptions, present: readonly string[]): Promise<Relay> {
    const relay = new Relay(options);
    try {
      await relay.#control.call("listen", present);
      return relay;
    } catch (error) {
      await relay.close();
      throw error;
    }
  }

  private constructor({ directories, machine, maxPendingBytes }: RelayOptions) {
    const [control, feed] = [new MessageChannel(), new MessageChannel()];
    this.feed = feed.port1;
    this.#worker = spawnThread("actors/attach/relay-thread", {
      name: "flotilla relay",
      workerData: {
        directories,
        machine,
        maxPendingBytes,
        control: control.port2,
        feed: feed.port2,
      } satisfies RelayData,
      transferList: [control.port2, feed.port2],
    });
    this.#control = new Control(control.port1, this.#worker);
    this.ended = new Promise((resolve) => this.#worker.once("exit", resolve));
  }

  /** See `Listener.prepareStop`. Resolves with false if the thread has died. */
  prepareStop(): Promise<boolean> {
    return this.#control.call("prepareStop").catch(() => false);
  }

  /** Removes the sockets, closes all connections, and ends the thread. */
  async close(): Promise<void> {
    // The thread may have died. The directory's next holder then removes the socket.
    await withTimeout(
      this.#control.call("close").catch(() => {}),
      CLOSE_MS,
    );
    this.#control.close();
    this.feed.close();
    await withTimeout(
      this.#worker.terminate().then(() => {}),
      CLOSE_MS,
    );
    this.#worker.unref();
  }
}
