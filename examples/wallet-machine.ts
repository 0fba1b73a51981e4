import type { ApplyContext } from "flotilla";

const FEE = 1;

export default class Wallet {
  version = 2;
  appliesSince = 1; // this code can still apply the commands of version 1
  total = 0;

  apply({ cents }: { cents: number }, { version }: ApplyContext) {
    this.total += version < 2 ? cents : cents - FEE;
  }
  query() {
    return this.total;
  }
  snapshot() {
    return Buffer.from(String(this.total));
  }
  restore(chunks: Iterable<Uint8Array>) {
    this.total = Number(Buffer.concat([...chunks]).toString());
  }
}
