import { AsyncLocalStorage } from "node:async_hooks";

/**
 * The source of virtual time and seeded random numbers for the running code, which the tools for tests set. It is here
 * so that a loader of modules can leave it.
 */
export const virtualHosts = new AsyncLocalStorage<unknown>();
