import { classIn, idIn, SINGLETON } from "../../../object/store/protocol.ts";
import { Violation } from "../checks/violation.ts";
import type { Ledger } from "./ledger.ts";
import { instantiate, type SimulatedObject } from "./load.ts";

/** Runs the workload's `check` on instances that are loaded from the stored rows. @throws Violation */
export function checkStored(object: SimulatedObject, ledger: Ledger, time: number): void {
  const { workload, catalog } = object;
  if (workload.check === undefined) return;
  const byClass = new Map(Array.from(catalog.keys(), (name) => [name, new Map<string, object>()]));
  for (const name of ledger.objects())
    byClass.get(classIn(name))?.set(idIn(name), instantiate(object, name, ledger.rows(name)));
  try {
    workload.check(byClass.get(SINGLETON)?.get("") ?? Object.fromEntries(byClass), time);
  } catch (error) {
    throw new Violation("the machine's own check", error instanceof Error ? error.message : String(error));
  }
}
