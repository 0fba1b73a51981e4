import type { ApplyContext, StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { rowPrefix, VERSION } from "../../../object/store/keys.ts";
import { listObjects } from "../../../object/store/object-rows.ts";
import ObjectStore from "../../../object/store/object-store.ts";
import { ABSENT, type Command, type Lines, lineOf, type Version } from "../../../object/store/protocol.ts";
import { nextDue } from "../../../object/store/timers.ts";

/** The object store of the full replay. It knows what is committed before any executor does. */
export class Ledger extends ObjectStore {
  readonly #versions = new Map([[ABSENT, { position: 0, time: 0 }]]);
  readonly #now: () => number;
  #state: StateReader | undefined;
  latest: Version = ABSENT;

  constructor(now: () => number) {
    super();
    this.#now = now;
  }

  override apply(command: Command, context: ApplyContext, state: StateWriter): ReturnType<ObjectStore["apply"]> {
    const result = super.apply(command, context, state);
    this.#state = state;
    this.latest = (state.get(VERSION) as Version | undefined) ?? ABSENT;
    if (!this.#versions.has(this.latest)) {
      this.#versions.set(this.latest, { position: this.#versions.size, time: this.#now() });
    }
    return result;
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
