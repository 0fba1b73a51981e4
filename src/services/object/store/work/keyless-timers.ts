import type { Timer } from "../protocol.ts";

/*
 * From format 18 on, a single timer that is set without a key gets one that begins with its method. So `unschedule` finds
 * those of a method in one range, however many other timers the object has. The store applies this file to logged commits,
 * so its results must never change.
 *
 * Earlier formats have generated keys without the method. An app can choose such a key too, as in "subscription.1.a", so
 * those timers do not count as keyless.
 */

/** What `OpenBatch.newKey` returns: an executor's id, the number of a commit, and a counter. */
const NEW_KEY = /^[\w-]{12}\.[0-9a-z]+\.[0-9a-z]+$/;

/** What precedes the new key in the keys of a method's keyless timers. */
export function keylessPrefix(method: string): string {
  return `${method}~`;
}

/** Whether a timer is a single one with a key that was generated for its method. */
export function isKeyless(key: string, { method, everyMs, cron }: Timer): boolean {
  const prefix = keylessPrefix(method);
  return (everyMs ?? cron) === undefined && key.startsWith(prefix) && NEW_KEY.test(key.slice(prefix.length));
}
