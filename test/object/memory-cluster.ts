import { RaftError } from "../../src/base/errors.ts";
import { decode, pack } from "../../src/machine/codec.ts";
import { Overlay } from "../../src/machine/overlay.ts";
import { REAL_CLOCK } from "../../src/object/executor/clock.ts";
import { Executor } from "../../src/object/executor/executor.ts";
import { type Channel, StoreClient } from "../../src/object/executor/store-client.ts";
import { readClass } from "../../src/object/object-class.ts";
import { remoteMethods } from "../../src/object/remote.ts";
import { InstanceRunner } from "../../src/object/runner/instance-runner.ts";
import { rowPrefix } from "../../src/object/store/keys.ts";
import ObjectStore from "../../src/object/store/object-store.ts";
import { type Command, type EventPage, type Query, SINGLETON } from "../../src/object/store/protocol.ts";
import type { Methods, Replicable } from "../../src/object/types.ts";

/** The object store with one replica in this thread, for tests of executors that need no peers. */
export class MemoryCluster {
  readonly #store = new ObjectStore({ isShared: true });
  readonly #overlay = new Overlay({ get: () => undefined, page: () => [] });
  #index = 0;
  #executors = 0;
  #waiting: (() => void)[] = [];
  /** The bytes of all commands. */
  logBytes = 0;
  /** Takes the place of the next command's way to the store and back. */
  fault: ((apply: () => boolean) => Promise<boolean>) | undefined;

  /** The stored rows by key. */
  get rows(): Map<string, unknown> {
    const prefix = rowPrefix(SINGLETON);
    return new Map(
      Array.from(this.#overlay.reader.entries({ prefix }), ([key, text]) => [key.slice(prefix.length), text]),
    );
  }

  /** The events that are kept after a position. */
  events(after = 0): EventPage {
    return this.#store.query({ ask: "events", after }, this.#overlay.reader) as EventPage;
  }

  /** Starts another executor. */
  async open<Class extends Replicable>(Class: Class, { commandBytes = 1 << 20, isAlone = false } = {}) {
    const loaded = readClass(Class);
    const runner = new InstanceRunner({ class: loaded, argument: undefined, now: () => 0 });
    const store = new StoreClient(this.#channel, `executor ${++this.#executors}`, commandBytes);
    const { classes, reads } = loaded;
    const executor = new Executor({
      ...{ runner, store, classes, clock: REAL_CLOCK, maxPendingBytes: 64 << 20 },
      isAlone: isAlone ? () => true : undefined,
    });
    await executor.open();
    const description = { methods: [...loaded.methods.keys()], reads, classes };
    const target = { executor, description, maxCommandBytes: 1 << 20 };
    const methods = (options = {}) => remoteMethods(target, options) as Methods<InstanceType<Class>>;
    return { object: methods(), with: methods, stop: () => executor.stop(new RaftError("ERR_STOPPED", "stopped")) };
  }

  #apply(command: Command): boolean {
    const bytes = pack(command);
    this.logBytes += bytes.length;
    const context = { index: ++this.#index, term: 1, time: Date.now() };
    for (const wake of this.#waiting.splice(0)) wake();
    return this.#overlay.change(
      (state) => this.#store.apply(decode(bytes) as Command, context, state),
      () => true,
    );
  }

  readonly #channel: Channel = {
    propose: async (command) => {
      const { fault } = this;
      this.fault = undefined;
      await undefined;
      return { result: await (fault?.(() => this.#apply(command)) ?? this.#apply(command)) };
    },
    read: async (query: Query, { minIndex = 0, timeoutMs = 0 }) => {
      await undefined;
      if (this.#index < minIndex) {
        await new Promise<void>((resolve, reject) => {
          const timer = setTimeout(() => reject(new RaftError("ERR_TIMEOUT", "no entry")), timeoutMs);
          this.#waiting.push(() => resolve(clearTimeout(timer)));
        });
      }
      return { answer: decode(pack(this.#store.query(query, this.#overlay.reader))), index: this.#index };
    },
  };
}
