import type { ApplyContext, StateReader, StateWriter } from "../../../../src/index.ts";
import type { Workload } from "../../../../src/tools/testing/index.ts";

export type Command =
  | { readonly op: "receive"; readonly item: string; readonly count: number }
  | { readonly op: "reserve"; readonly customer: string; readonly item: string; readonly count: number }
  | { readonly op: "ship" | "release"; readonly customer: string };

export interface Hold {
  readonly item: string;
  readonly count: number;
  readonly at: number;
}

/** Where the pieces are. `inHouse` is what was received and not shipped. */
export interface Totals {
  readonly free: number;
  readonly held: number;
  readonly inHouse: number;
}

const ITEMS = ["bolt", "nut", "pin", "rod"];
const CUSTOMERS = ["ada", "bob", "cy", "di", "ed"];

/** A warehouse: the running release of a durable machine. Its keys are `stock/<item>`, `hold/<customer>` and `inHouse`. */
export default class Stock {
  readonly durable = true;
  readonly version: number = 1;

  apply(command: Command, context: ApplyContext, state: StateWriter): unknown {
    if (command.op === "receive") {
      this.count(state, command.count);
      return this.add(state, command.item, command.count, context);
    }
    const key = `hold/${command.customer}`;
    const hold = state.get(key) as Hold | undefined;
    if (command.op === "reserve") {
      if (hold !== undefined) throw new RangeError(`${command.customer} has a hold`);
      state.put(key, { item: command.item, count: command.count, at: context.time });
      return this.add(state, command.item, -command.count, context);
    }
    if (hold === undefined) return null;
    state.delete(key);
    if (command.op === "release") this.add(state, hold.item, hold.count, context);
    else this.count(state, -hold.count);
    return hold.count;
  }

  count(state: StateWriter, change: number): void {
    state.put("inHouse", Number(state.get("inHouse") ?? 0) + change);
  }

  add(state: StateWriter, item: string, change: number, context: ApplyContext): number {
    const free = this.read(state, item, context.version) + change;
    if (free < 0) throw new RangeError(`too few of ${item}`);
    this.write(state, item, free, context.version);
    return free;
  }

  read(state: StateReader, item: string, _version: number): number {
    return (state.get(`stock/${item}`) as number | undefined) ?? 0;
  }

  write(state: StateWriter, item: string, free: number, _version: number): void {
    state.put(`stock/${item}`, free);
  }

  query(_query: "totals", state: StateReader): Totals {
    const holds = Array.from(state.entries({ prefix: "hold/" }), ([, hold]) => (hold as Hold).count);
    const free = ITEMS.map((item) => this.read(state, item, this.version));
    return { free: sum(free), held: sum(holds), inHouse: Number(state.get("inHouse") ?? 0) };
  }
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

export const simulation: Workload<Command> = {
  command(random) {
    const pick = (names: readonly string[]) => names[Math.floor(random() * names.length)] as string;
    const [item, customer, count, kind] = [pick(ITEMS), pick(CUSTOMERS), Math.ceil(random() * 10), random()];
    if (kind < 0.2) return { op: "receive", item, count };
    if (kind < 0.6) return { op: "reserve", customer, item, count };
    return { op: kind < 0.9 ? "ship" : "release", customer };
  },
  query: () => "totals",
  invariant(stock) {
    const { free, held, inHouse } = stock.query("totals") as Totals;
    return free + held === inHouse ? undefined : `${free} free and ${held} held, but ${inHouse} in the house`;
  },
};
