import { deleteObject, emit, idOf, objectOf, type ScheduleOptions, schedule, unschedule } from "../../../src/index.ts";

export class Account {
  static reads = ["total", "totalOf", "name"] as const;
  balance = 0;
  entries = new Map<number, { amount: number }>();

  add(amount: number): number {
    this.balance += amount;
    this.entries.set(this.entries.size, { amount });
    emit({ amount });
    if (this.balance < 0) throw new RangeError("overdrawn");
    return this.balance;
  }

  transfer(to: string, amount: number): void {
    objectOf(Account, to).add(amount);
    this.add(-amount);
  }

  /** Takes the amount from the first account that has it. */
  collect(from: string[], amount: number): string | undefined {
    for (const id of from) {
      try {
        objectOf(Account, id).transfer("escrow", amount);
        return id;
      } catch {}
    }
    return undefined;
  }

  total(): number {
    return this.balance;
  }

  totalOf(ids: string[]): number {
    return ids.reduce((sum, id) => sum + objectOf(Account, id).total(), 0);
  }

  name(): string {
    return idOf(this);
  }

  close(): void {
    deleteObject(this);
  }
}

export class Alarm {
  rung: [note: string, time: number][] = [];
  isBroken = false;

  set(when: ScheduleOptions, note = ""): string {
    return schedule(this, "ring", when, note);
  }

  cancel(key: string): void {
    unschedule(this, key);
  }

  setBroken(isBroken: boolean): void {
    this.isBroken = isBroken;
  }

  ring(note: string): void {
    this.rung.push([note, Date.now()]);
    if (note.startsWith("cancel ")) unschedule(this, note.slice("cancel ".length));
    if (note.startsWith("pay ")) objectOf(Account, note.slice("pay ".length)).add(1);
    if (note === "exit at the third" && this.rung.length === 3) this.exit();
    if (note === "delete") deleteObject(this);
    if (this.isBroken) throw new Error("broken bell");
  }

  history() {
    return this.rung;
  }

  hang(): void {
    schedule(this, "exit", { in: 0, key: "exit" });
  }

  exit(): void {
    process.exit(3);
  }
}

export default { Account, Alarm };

export async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}
