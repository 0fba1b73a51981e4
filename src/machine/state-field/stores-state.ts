/** Marks an instance whose `snapshot` is flotilla's. */
export const STORES_STATE: unique symbol = Symbol.for("flotilla.storesState");

/** Whether flotilla stores the machine's field `state`: it is in memory, has that field, and declares no `snapshot`. */
export function storesState(machine: object): boolean {
  if (STORES_STATE in machine) return true;
  const { durable, snapshot } = machine as { readonly durable?: unknown; readonly snapshot?: unknown };
  return durable !== true && snapshot === undefined && Object.hasOwn(machine, "state");
}
