/** Opens the accounts from `from` up to but without `to`, or pays into one. */
type AccountCommand = { readonly from: number; readonly to: number } | { readonly id: number; readonly amount: number };

interface Account {
  readonly owner: string;
  balance: number;
  readonly since: number;
}

const FIRST_OPENED = 1_700_000_000_000;

/** A machine with only `state`, which flotilla encodes. An account takes 80 bytes of a snapshot. */
export default class AccountsMachine {
  state = { accounts: new Map<string, Account>() };

  /** Returns the new balance, or the new number of accounts. */
  apply(command: AccountCommand): number {
    const { accounts } = this.state;
    if ("id" in command) {
      const account = accounts.get(`account-${command.id}`);
      if (account === undefined) throw new Error(`there is no account ${command.id}`);
      account.balance += command.amount;
      return account.balance;
    }
    for (let id = command.from; id < command.to; id++) {
      accounts.set(`account-${id}`, { owner: `owner ${id}`, balance: 100, since: FIRST_OPENED + id });
    }
    return accounts.size;
  }

  /** Returns the number of accounts. */
  query(): number {
    return this.state.accounts.size;
  }
}
