import { isInstance, messageOf } from "../../../base/thrown.ts";
import { inspectShort } from "../../inspect-short.ts";
import { Pulse } from "../pulse.ts";
import type { Workload } from "../workload.ts";
import type { WatchedMachine } from "./states.ts";
import { Violation } from "./violation.ts";

/** Runs the workload's own check on a replica. @throws Violation if it throws, or finds something wrong. */
export function checkReplica(workload: Workload, id: string, machine: WatchedMachine): void {
  let wrong: string | undefined;
  Pulse.current.progress();
  try {
    wrong = workload.check?.(viewOf(machine));
  } catch (error) {
    if (isInstance(error, Violation)) throw error;
    wrong = messageOf(error);
  }
  if (wrong === undefined) return;
  const misuse = `check returned ${inspectShort(wrong)}. It must be synchronous, and return undefined if all is right`;
  throw new Violation("the machine's own check", `${id}: ${typeof wrong === "string" ? wrong : misuse}`);
}

/** The user's instance, with the replica's `query`, which supplies virtual time and a durable machine's state. */
function viewOf(machine: WatchedMachine): Pick<WatchedMachine, "query"> {
  const { inner } = machine;
  // The target is a copy, since a proxy cannot replace a member of a frozen object.
  return new Proxy(Object.setPrototypeOf({ ...inner }, Object.getPrototypeOf(inner)), {
    get(_, name) {
      if (name === "query") return machine.query.bind(machine);
      const value: unknown = Reflect.get(inner, name);
      // Methods need the instance itself to read its private fields.
      return typeof value === "function" && name !== "constructor" ? value.bind(inner) : value;
    },
  });
}
