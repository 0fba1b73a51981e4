import { isMainThread } from "node:worker_threads";
import { Supervisor } from "flotilla";

export default class Counter {
  version = 1;
  appliesSince = 1;
  total = 0;
  apply(amount: number) {
    this.total += amount;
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

// Each peer's thread loads this module for its default export.
if (isMainThread) {
  await using supervisor = await Supervisor.start({ machine: new URL(import.meta.url) });
  await supervisor.propose(2);
  await supervisor.propose(3);
  console.log(await supervisor.query("total")); // 5
}
