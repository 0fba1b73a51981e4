import type { Workload } from "../../../../src/tools/testing/index.ts";

declare class Account {
  balance: number;
  query(query: "balance"): number;
}

export const typed: Workload<number, number, Account> = {
  command: () => 1,
  invariant: (account) => account.balance >= 0,
  check: (account) => (account.query("balance") > account.balance ? "differs" : undefined),
};

export const untyped: Workload<number, number> = {
  command: () => 1,
  // @ts-expect-error The machine's fields need its type.
  check: (machine) => machine.balance,
};

export const erased: Workload[] = [typed, untyped];
