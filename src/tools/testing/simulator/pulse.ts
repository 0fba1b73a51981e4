import { createMachineCalls, type MachineCall, MachineCalls } from "../../../cluster/threads/machine-calls.ts";
import { Violation } from "./checks/violation.ts";

/** The positions in `Pulse.state`. The thread's id is 0 while none of the user's code can run. The time is virtual. */
export const Field = { thread: 0, steps: 1, time: 2, stopAt: 3 } as const;

/** A run's progress in shared memory, which can be read while its thread hangs, and after it has exited. */
export class Pulse extends MachineCalls {
  /** That of this thread's run. Outside the pool, nothing reads it. */
  static current = new Pulse();
  readonly state: Float64Array<SharedArrayBuffer>;

  /** @param buffer has a block for the current call, and one for `state`. */
  constructor(buffer = createMachineCalls(2)) {
    super(buffer, 0);
    this.state = new Float64Array(buffer, buffer.byteLength / 2);
  }

  /** @throws Violation at the step `Run.stopAt`. */
  step(now: number): void {
    const steps = (this.state[Field.steps] ?? 0) + 1;
    this.state[Field.steps] = steps;
    this.state[Field.time] = now;
    if (steps === this.state[Field.stopAt]) throw new Violation("no crash of the code", "the thread hangs or exits");
  }

  /** Makes a call of the state machine, which a failure names if it never returns. */
  during<Result>(call: MachineCall, index: number, run: () => Result): Result {
    this.enter(call, index);
    try {
      return run();
    } finally {
      this.leave();
    }
  }
}
