import type { ApplyContext, StateReader, StateWriter } from "flotilla";
import Ledger, { type Command } from "./ledger-machine.ts";

/** The next release of the ledger, for test-a-deploy.ts. It has the same rules, but counts cents instead of euros. */
export default class LedgerInCents {
  static module = import.meta.url;
  readonly durable = true;
  readonly version = 2;
  readonly appliesSince = 1;
  readonly #rules = new Ledger();

  /** Commands of version 1 are in euros. They are applied before the migration, so the balances are in euros too. */
  apply(command: Command, context: ApplyContext, state: StateWriter): number {
    return this.#rules.apply(command, context, state);
  }

  query(prefix: string, state: StateReader): unknown {
    return this.#rules.query(prefix, state);
  }

  migrate(from: number, state: StateWriter, to: number): void {
    if (from < 2 && to >= 2) {
      for (const [account, euros] of state.entries()) state.put(account, (euros as number) * 100);
    }
  }
}
