import { AsyncResource } from "node:async_hooks";

/** The descriptions of the symbols under which Node keeps an `AsyncLocalStorage` context on a resource. */
const CONTEXT = /^(kResourceStore|context_frame)$/;

/** The running `AsyncLocalStorage` context. While no storage is in use, this only allocates a small object. */
export function currentContext(): AsyncResource {
  return new AsyncResource("flotilla.object", { requireManualDestroy: true });
}

/**
 * A context in which every `AsyncLocalStorage` is empty. Node has no function for this, and a context from the time
 * when this module was loaded would not work: frameworks load modules during a request.
 */
export function emptyContext(): AsyncResource {
  const resource = currentContext();
  for (const key of Object.getOwnPropertySymbols(resource)) {
    if (CONTEXT.test(key.description ?? "")) Reflect.set(resource, key, undefined);
  }
  return resource;
}
