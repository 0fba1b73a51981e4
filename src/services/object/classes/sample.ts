import { unlessThrown } from "../../../base/errors/thrown.ts";
import type { Constructor } from "../../../encoding/classes/hidden-state.ts";
import { perThread, type Scope } from "../common/per-thread.ts";

/** The id of a sample that stands for no particular object. */
export const SAMPLE_ID = "sample";

/** Each function of flotilla does nothing, and returns the id. */
function idleScope(id: string): Scope {
  return new Proxy({} as Scope, { get: () => () => id });
}

/**
 * An instance that is never stored; undefined if the constructor throws.
 * @param id undefined for the class of `replicate`.
 */
export function sampleOf(Class: Constructor, id: string | undefined): object | undefined {
  const thread = perThread();
  const { scope } = thread;
  thread.scope = idleScope(id ?? "");
  const sample = unlessThrown(() => new Class(id));
  thread.scope = scope;
  return sample;
}
