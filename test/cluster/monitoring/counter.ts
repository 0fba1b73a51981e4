import { schedule } from "../../../src/index.ts";

export class Counter {
  n = 0;

  add(): void {
    this.n++;
  }

  failIn(ms: number): void {
    schedule(this, "fail", { in: ms, key: "k", retry: { firstDelayMs: 3_600_000 } });
  }

  fail(): void {
    throw new Error("not today");
  }
}

export default { Counter };
