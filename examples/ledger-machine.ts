import type { ApplyContext, DurableStateMachine, StateReader, StateWriter } from "flotilla";

export type Command = { readonly from: string; readonly to: string; readonly amount: number };

/** Accounts whose balances are in the peers' stores, not in memory. */
export default class Ledger implements DurableStateMachine<Command, number, string, unknown> {
  static module = import.meta.url;
  readonly durable = true;
  readonly version = 1;

  /** Moves money. When it throws, everything that it wrote is undone, so it may check between two writes. */
  apply({ from, to, amount }: Command, _context: ApplyContext, state: StateWriter): number {
    const add = (account: string, change: number) => {
      const balance = ((state.get(account) as number | undefined) ?? 0) + change;
      // Only the bank may owe money.
      if (balance < 0 && account !== "bank") throw new Error(`${account} would have ${balance}`);
      if (balance === 0) state.delete(account);
      else state.put(account, balance);
      return balance;
    };
    add(to, amount);
    return add(from, -amount);
  }

  /** Returns the balances of all accounts whose names begin with `prefix`. */
  query(prefix: string, state: StateReader): unknown {
    return Object.fromEntries(state.entries({ prefix }));
  }
}
