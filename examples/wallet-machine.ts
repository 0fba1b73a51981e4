import type { ApplyContext } from "flotilla";

const FEE = 1;

export default class Wallet {
  static module = import.meta.url;
  version = 2;
  appliesSince = 1; // this code can still apply the commands of version 1
  state = { total: 0 };

  apply({ cents }: { cents: number }, { version }: ApplyContext) {
    this.state.total += version < 2 ? cents : cents - FEE;
  }
}
