import { MessageChannel, type MessagePort, type Worker } from "node:worker_threads";
import { Control } from "../shared/control.ts";
import { spawnThread } from "../threads/thread.ts";
import type { RelayApi, RelayData } from "./relay-thread.ts";

/** What a relay needs before its process is the owner. */
export type RelayOptions = Pick<RelayData, "directory" | "machine" | "maxPendingBytes">;

/** The socket of a process that owns a directory or tries to, and the thread that serves it; see relay-thread.ts. */
export class Relay {
  /** The port for `Supervisor.feedRelay`. Connections wait until it is fed. */
  readonly feed: MessagePort;
  /** Resolves when the thread has ended. */
  readonly ended: Promise<unknown>;
  readonly #worker: Worker;
  readonly #control: Control<RelayApi>;

  /** Resolves once the socket is open. @throws RaftError as `Listener` does; the error of a thread that cannot start. */
  static async open(options: RelayOptions): Promise<Relay> {
    const relay = new Relay(options);
    try {
      await relay.#control.call("listen");
      return relay;
    } catch (error) {
      await relay.close();
      throw error;
    }
  }

  private constructor({ directory, machine, maxPendingBytes }: RelayOptions) {
    const [control, feed] = [new MessageChannel(), new MessageChannel()];
    this.feed = feed.port1;
    this.#worker = spawnThread("attach/relay-thread", {
      name: "flotilla relay",
      workerData: { directory, machine, maxPendingBytes, control: control.port2, feed: feed.port2 } satisfies RelayData,
      transferList: [control.port2, feed.port2],
    });
    this.#control = new Control(control.port1, this.#worker);
    this.ended = new Promise((resolve) => this.#worker.once("exit", resolve));
  }

  /** Removes the socket, closes all connections, and ends the thread. */
  async close(): Promise<void> {
    // The thread may have died. The directory's next holder then removes the socket.
    await this.#control.call("close").catch(() => {});
    this.#control.close();
    this.feed.close();
    await this.#worker.terminate();
  }
}
