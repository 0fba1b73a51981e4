import { perThread } from "./per-thread.ts";

/**
 * Emits an event from a method of a replicated object, or from any function that the method calls. The event is copied
 * now and committed with the call; a call that throws has no events. `events()` reads them.
 *
 * Outside a replicated call it does nothing, so the class can be tested as a plain instance.
 * @throws TypeError with the path of a part that cannot be stored, such as a function.
 */
export function emit(event: unknown): void {
  perThread().emit?.(event);
}
