import { decode } from "../../../../machine/codec/codec.ts";
import type { ApplyContext, StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { type Lines, lineOf } from "../../../../services/object/state/lines.ts";
import { rowPrefix, TIMER_PREFIX, VERSION } from "../../../../services/object/store/keys.ts";
import { listObjects } from "../../../../services/object/store/object-rows.ts";
import ObjectStore from "../../../../services/object/store/object-store.ts";
import {
  ABSENT,
  COMMIT,
  type Command,
  type Commit,
  EXCHANGE,
  type Exchanged,
  FINISH,
  type Query,
  STAGE,
  type Version,
} from "../../../../services/object/store/protocol.ts";
import { nextDue, type StoredTimer } from "../../../../services/object/store/work/timers.ts";
import { TaskModel } from "./task-model.ts";

/** The object store of the full replay. It sees each commit before any executor does. */
export class Ledger extends ObjectStore {
  readonly #versions = new Map([[ABSENT, { position: 0, time: 0 }]]);
  readonly #now: () => number;
  readonly #check: (check: () => void) => void;
  /** The parts of the commits that are being staged, by id. */
  readonly #parts = new Map<Version, Uint8Array[]>();
  #state: StateReader | undefined;
  readonly tasks = new TaskModel((object, key) => {
    return (this.#state?.get(`${TIMER_PREFIX}${object}\0${key}`) as StoredTimer | undefined)?.[1];
  });
  latest: Version = ABSENT;

  /** @param check runs a check, and reports what it throws. */
  constructor(now: () => number, check: (check: () => void) => void) {
    super();
    this.#now = now;
    this.#check = check;
  }

  override apply(command: Command, context: ApplyContext, state: StateWriter): ReturnType<ObjectStore["apply"]> {
    const result = super.apply(command, context, state);
    this.#state = state;
    this.latest = (state.get(VERSION) as Version | undefined) ?? ABSENT;
    if (!this.#versions.has(this.latest)) {
      this.#versions.set(this.latest, { position: this.#versions.size, time: this.#now() });
    }
    this.#check(() => this.#follow(command, result));
    return result;
  }

  /** Answers a query from the latest state. */
  answer(query: Query): unknown {
    return this.#state && this.query(query, this.#state);
  }

  /** Forwards a command and its result to the task model. */
  #follow(command: Command, result: unknown): void {
    if (command[0] === EXCHANGE) this.tasks.exchanged(command, result as Exchanged);
    else if (command[0] === COMMIT && result !== false)
      this.tasks.committed(command[6], command[5], Array.isArray(result) ? result : []);
    else if (command[0] === STAGE) {
      const [, , id, part, bytes] = command;
      this.#parts.set(id, Object.assign(this.#parts.get(id) ?? [], { [part]: Uint8Array.from(bytes) }));
    } else if (command[0] === FINISH) {
      if (result !== false) this.#follow(decode(Buffer.concat(this.#parts.get(command[2]) ?? [])) as Commit, result);
      this.#parts.delete(command[2]);
    }
  }

  /** How many commits have led to this version; undefined if it is not committed. */
  positionOf(version: Version): number | undefined {
    return this.#versions.get(version)?.position;
  }

  /** When this version was committed; undefined if it is not. */
  timeOf(version: Version): number | undefined {
    return this.#versions.get(version)?.time;
  }

  /** The names of the objects in the latest version. */
  objects(): string[] {
    return this.#state === undefined ? [] : listObjects(this.#state, "", undefined, Number.POSITIVE_INFINITY);
  }

  /** When the first timer of these classes is due, in milliseconds since 1970; Infinity if they have none. */
  nextDue(classes: readonly string[]): number {
    return (this.#state && nextDue(this.#state, classes)) ?? Number.POSITIVE_INFINITY;
  }

  /** The rows of an object in the latest version. */
  rows(object: string): Lines {
    const prefix = rowPrefix(object);
    let rows = "";
    for (const [key, text] of this.#state?.entries({ prefix }) ?? []) {
      rows += lineOf(key.slice(prefix.length), text as string);
    }
    return rows;
  }
}
