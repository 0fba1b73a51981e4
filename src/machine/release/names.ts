import { posix } from "node:path";

/** What a user's state machine is called. Unlike its hash, this outlasts an edit. Stores and backups record it. */
export interface MachineNames {
  /** The name of its class. */
  readonly class: string;
  /** The name of its file, as in a URL, without the folder and the extension. Empty if it has no file. */
  readonly file: string;
  /**
   * Set in a store whose last start has looked after the code in its folder. A build that keeps no code drops this, so the
   * files that it has left behind are not taken for the code of its commands.
   */
  readonly keepsCode?: true;
}

const EXTENSION = /\.[cm]?[jt]sx?$/;

const names = new WeakMap<object, MachineNames>();

/** Remembers the class and the module from which a state machine was created. */
export function withNames<Machine extends object>(machine: Machine, Class: { name: unknown }, href: string): Machine {
  const file = href.startsWith("file:") ? posix.basename(new URL(href).pathname).replace(EXTENSION, "") : "";
  names.set(machine, { class: typeof Class.name === "string" ? Class.name : "", file });
  return machine;
}

/** See {@link withNames}. Undefined for all other state machines, such as those of a simulated cluster. */
export function namesOf(machine: object): MachineNames | undefined {
  return names.get(machine);
}
