import { isInstance, messageOf } from "../../../../base/errors/thrown.ts";
import { inspectShort } from "../../inspect-short.ts";
import { Pulse } from "../pulse.ts";
import type { Workload } from "../workload.ts";
import { Violation } from "./violation.ts";
import type { Watched } from "./watched.ts";

type OnQuery = (query: unknown) => void;
/** A replica or a replay. */
type Inspected = Pick<Watched, "inner" | "who" | "lastIndex" | "inspect" | "query">;

/** Runs the workload's own check on a replica. @throws Violation if it throws, or finds something wrong. */
export function checkReplica(workload: Workload, id: string, machine: Watched): void {
  machine.withoutClient(() => judge("check", id, () => workload.check?.(viewOf(machine))));
}

/**
 * Like {@link checkReplica}, for the invariant.
 * @param onQuery called with each query of the invariant, before the machine gets it.
 */
export function checkInvariant(workload: Workload | undefined, machine: Inspected, onQuery?: OnQuery): void {
  if (typeof workload?.invariant !== "function") return;
  const holds = () => {
    const verdict = workload.invariant?.(viewOf(machine, onQuery));
    if (verdict === false) return "the invariant is false";
    return verdict === true || verdict === null || verdict === "" ? undefined : verdict;
  };
  machine.inspect(() => judge("invariant", `${machine.who}, after entry ${machine.lastIndex}`, holds));
}

function judge(name: "check" | "invariant", subject: string, check: () => unknown): void {
  let wrong: unknown;
  Pulse.current.progress();
  try {
    wrong = check();
  } catch (error) {
    if (isInstance(error, Violation)) throw error;
    wrong = messageOf(error);
  }
  if (wrong === undefined) return;
  const rule = "It must be synchronous, and return undefined if all is right";
  const misuse = `${name} returned ${inspectShort(wrong)}. ${rule}`;
  throw new Violation(
    name === "check" ? "the machine's own check" : name,
    `${subject}: ${typeof wrong === "string" ? wrong : misuse}`,
  );
}

/** The user's instance, with the replica's `query`, which supplies virtual time and a durable machine's state. */
function viewOf(machine: Inspected, onQuery?: OnQuery): Pick<Watched, "query"> {
  const { inner } = machine;
  const query: Watched["query"] = (...args) => {
    onQuery?.(args[0]);
    return machine.query(...args);
  };
  // The target is a copy, since a proxy cannot replace a member of a frozen object.
  return new Proxy(Object.setPrototypeOf({ ...inner }, Object.getPrototypeOf(inner)), {
    get(_, name) {
      if (name === "query") return query;
      const value: unknown = Reflect.get(inner, name);
      // Methods need the instance itself to read its private fields.
      return typeof value === "function" && name !== "constructor" ? value.bind(inner) : value;
    },
  });
}
