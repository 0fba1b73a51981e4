import { perThread } from "./per-thread.ts";

/**
 * Emits an event from a method of a replicated object, or from any function that the method calls. The event is copied
 * immediately and committed with the call; if the call throws, its events are discarded. Read them with `events()`.
 *
 * Outside a replicated call this does nothing, so the class can be tested as a plain instance.
 * @throws TypeError with the path of a value that cannot be stored, such as a function.
 */
export function emit(event: unknown): void {
  perThread().emit?.(event);
}
