import type { ApplyContext, DurableStateMachine, StateRange, StateReader, StateWriter } from "flotilla";

export interface Command {
  readonly name: string;
  readonly text?: string;
}

/** Pages in the peers' stores; with all that a durable state machine may have. */
export default class Pages implements DurableStateMachine<Command, boolean, StateRange, unknown> {
  readonly durable = true;
  readonly version: number;
  #openedAt = -1;

  constructor({ version }: { readonly version: number }) {
    this.version = version;
  }

  apply({ name, text }: Command, _context: ApplyContext, state: StateWriter): boolean {
    if (text === undefined) return state.delete(name);
    state.put(name, text);
    if (text === "") throw new Error("an empty page");
    return state.get(name) === text;
  }

  query(range: StateRange, state: StateReader): unknown {
    return { openedAt: this.#openedAt, pages: Object.fromEntries(state.entries(range)) };
  }

  migrate(from: number, state: StateWriter): void {
    for (const [name, text] of state.entries()) state.put(name, `${text}, of version ${from}`);
  }

  opened(_state: StateReader, index: number): void {
    this.#openedAt = index;
  }
}
