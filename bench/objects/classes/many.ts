import { objectOf, schedule } from "../../../src/services/object/methods/in-methods.ts";

/** One of many objects. Its note sets its size. */
class Account {
  static readonly reads = ["count", "lateness"] as const;
  balance = 0;
  note = "";
  late: number[] = [];

  receive(count: number): number {
    this.balance += count;
    return this.balance;
  }

  transfer(to: string, count: number): void {
    this.balance -= count;
    objectOf(Account, to).receive(count);
  }

  annotate(note: string): void {
    this.balance = 1;
    this.note = note;
  }

  remindAt(due: number): void {
    schedule(this as Account, "remind", { at: due }, due);
  }

  remind(due: number): void {
    this.late.push(Date.now() - due);
  }

  count(): number {
    return this.balance;
  }

  /** For each timer that has run, the milliseconds from its due time to the run that was committed. */
  lateness(): number[] {
    return this.late;
  }
}

export default { Account };
