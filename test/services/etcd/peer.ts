import { Overlay } from "../../../src/machine/overlay.ts";
import EtcdMachine, {
  type EtcdCommand,
  type EtcdQuery,
  type EtcdResult,
  type EtcdResults,
  type EtcdStep,
} from "../../../src/services/etcd/machine.ts";
import {
  type Fields,
  METHODS,
  type Message,
  type MethodName,
  type RequestOf,
  type ResponseOf,
} from "../../../src/services/etcd/proto/messages.ts";
import { decode, encode } from "../../../src/services/etcd/proto/protobuf.ts";

type Response<Name extends MethodName> = Message<ResponseOf<Name>> & { readonly revision: number };

/** One peer's state machine, with a store in memory. */
export class Peer {
  readonly #records = new Map<string, Uint8Array>();
  readonly #overlay = new Overlay({
    get: (key) => this.#records.get(key),
    page: ({ from, to, limit }) =>
      [...this.#records]
        .filter(([key]) => key >= from && key < to)
        .sort(([one], [other]) => (one < other ? -1 : 1))
        .slice(0, limit)
        .map(([key, value]) => ({ key, value })),
  });
  #machine = new EtcdMachine();

  /** How many records the state has. */
  get size(): number {
    return [...this.#overlay.reader.entries()].length;
  }

  /** Puts a record into the state, as another version of flotilla may have done. */
  put(key: string, value: unknown): void {
    this.#overlay.change(
      (state) => state.put(key, value),
      () => true,
    );
  }

  /** Writes to the store what has waited in memory, and restarts from that. */
  restart(): void {
    for (const [key, value] of this.#overlay.changes) {
      if (value === undefined) this.#records.delete(key);
      else this.#records.set(key, value);
    }
    this.#overlay.clear();
    this.#machine = new EtcdMachine();
    this.#machine.opened(this.#overlay.reader);
  }

  apply<Name extends EtcdCommand[0]>(name: Name, request: Fields<RequestOf<Name>>, user = ""): Response<Name> {
    const bytes = encode<RequestOf<Name>>(METHODS[name][0], request);
    const result = this.#overlay.change(
      (state) => this.#machine.apply([name, bytes, user], {}, state),
      () => true,
    );
    return read(name, result as EtcdResult);
  }

  /** Applies requests that share a log entry. @returns for each its revision and response, or the text of its refusal. */
  applyTogether(commands: readonly EtcdCommand[]): EtcdResults {
    return this.#overlay.change(
      (state) => this.#machine.apply(commands, {}, state) as EtcdResults,
      () => true,
    );
  }

  /** Answers a query as the member gets it. */
  answer(query: EtcdQuery): EtcdResult {
    return this.#machine.query(query, this.#overlay.reader);
  }

  step(step: EtcdStep): EtcdResult | null {
    return this.#machine.query(step, this.#overlay.reader);
  }

  query<Name extends EtcdQuery[0]>(name: Name, request: Fields<RequestOf<Name>>, user = ""): Response<Name> {
    const bytes = encode<RequestOf<Name>>(METHODS[name][0], request);
    return read(name, this.#machine.query([name, bytes, user], this.#overlay.reader));
  }
}

function read<Name extends MethodName>(name: Name, [revision, response]: EtcdResult): Response<Name> {
  return { ...decode<ResponseOf<Name>>(METHODS[name][1], response), revision };
}
