import { enqueue, type ScheduleOptions, schedule, type TaskOptions } from "../../../src/index.ts";

export const HOUR_MS = 3_600_000;
export const ONCE = { retry: { attempts: 1 } };
export const PATIENT = { timeout: 60_000, interval: 5 };
export const QUIET = { logger: { debug() {}, info() {}, warn() {}, error() {} } };

export class Patient {
  problem = "";
  reminders = 0;

  send(queue: string, inputs: unknown[], options: TaskOptions = {}): string[] {
    return inputs.map((input) => enqueue(queue, input, options));
  }

  plan(when: ScheduleOptions, count = 1): void {
    for (let planned = 0; planned < count; planned++) schedule(this as Patient, "remind", when);
  }

  failWith(problem: string): void {
    this.problem = problem;
  }

  remind(): number {
    if (this.problem !== "") throw new Error(this.problem);
    return ++this.reminders;
  }

  reminded(): number {
    return this.reminders;
  }
}

export function numbers(length: number): number[] {
  return Array.from({ length }, (_, at) => at);
}

export function unavailable(): never {
  throw Object.assign(new Error("answered 503"), { code: "EDOWN" });
}
