import { perThread } from "./per-thread.ts";

/** Records that this thread has an open app, or runs the methods of one. @returns an idempotent function that ends this. */
export function markOpen(): () => void {
  const thread = perThread();
  const mark = Symbol();
  thread.apps ??= new Set();
  thread.apps.add(mark);
  return () => void thread.apps?.delete(mark);
}

/** Also true during a hot reload, between the old objects and the new ones. */
export function isAnyAppOpen(): boolean {
  const { apps, opened } = perThread();
  return (apps?.size ?? 0) > 0 || opened.size > 0;
}
