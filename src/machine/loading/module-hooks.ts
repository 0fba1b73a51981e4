import Module from "node:module";

/**
 * Whether this thread can register hooks for the loading of modules. Bun lacks `registerHooks`, and Jest makes it throw.
 * Both load modules by themselves, so a hook of Node.js would not see them.
 */
export function hasModuleHooks(): boolean {
  try {
    Module.registerHooks({}).deregister();
    return true;
  } catch {
    return false;
  }
}
