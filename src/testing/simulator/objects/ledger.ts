import type { ApplyContext, StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { rowPrefix, versionKey } from "../../../object/store/keys.ts";
import ObjectStore from "../../../object/store/object-store.ts";
import { ABSENT, type Command, type Lines, lineOf, SINGLETON, type Version } from "../../../object/store/protocol.ts";

/** The object store of the full replay. It knows what is committed before any executor does. */
export class Ledger extends ObjectStore {
  readonly #positions = new Map<Version, number>([[ABSENT, 0]]);
  #state: StateReader | undefined;
  latest: Version = ABSENT;

  override apply(command: Command, context: ApplyContext, state: StateWriter): boolean {
    const result = super.apply(command, context, state);
    this.#state = state;
    this.latest = (state.get(versionKey(SINGLETON)) as Version | undefined) ?? ABSENT;
    if (!this.#positions.has(this.latest)) this.#positions.set(this.latest, this.#positions.size);
    return result;
  }

  /** How many commits have led to this version; undefined if it is not committed. */
  positionOf(version: Version): number | undefined {
    return this.#positions.get(version);
  }

  /** The rows of the latest version. */
  rows(): Lines {
    const prefix = rowPrefix(SINGLETON);
    let rows = "";
    for (const [key, text] of this.#state?.entries({ prefix }) ?? []) {
      rows += lineOf(key.slice(prefix.length), text as string);
    }
    return rows;
  }
}
