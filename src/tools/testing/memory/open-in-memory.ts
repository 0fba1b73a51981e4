import type { Objects } from "../../../services/object/api/open-handle.ts";
import type { ClassesByName, Openable } from "../../../services/object/classes/types.ts";
import type { InMemoryOptions, TestClock } from "./serve-in-memory.ts";

/**
 * Like `open`, but without threads or files: the same executor and store run in this thread, and nothing outlives
 * `stop()`. Timers, idempotency keys and the age of events use `clock`, and so do `Date.now()` and `new Date()` within
 * methods. `archived()` resolves at once, so that code which awaits it can be tested.
 * @throws RaftError `ERR_INVALID_OPTION`; `ERR_MACHINE_MODULE` if a class cannot be replicated.
 */
export async function openInMemory<Classes extends ClassesByName & Openable<Classes>>(
  classes: Classes,
  all: InMemoryOptions = {},
): Promise<Objects<Classes> & { readonly clock: TestClock }> {
  const { serveInMemory } = await import("./serve-in-memory.ts");
  return serveInMemory<Classes>(classes, all);
}
