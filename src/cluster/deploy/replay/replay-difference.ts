import { RaftError } from "../../../base/errors/errors.ts";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { OTHER_CODE_ADVICE } from "../advice.ts";
import type { Environment, Evidence } from "./evidence-file.ts";

const UNKNOWN = "unknown";

/** Never throws, although the state machine's module may have replaced `Intl.DateTimeFormat`. */
export function currentEnvironment(): Environment {
  const options = unlessThrown(() => new Intl.DateTimeFormat().resolvedOptions());
  return { timeZone: options?.timeZone ?? UNKNOWN, locale: options?.locale ?? UNKNOWN, node: process.version };
}

const INPUTS = [
  ["timeZone", "time zone"],
  ["locale", "locale"],
  ["node", "version of Node.js"],
] as const;

/** The error that ends a peer whose replay has differed from this evidence. */
export function replayDifference(id: string, { base, index, version, environment }: Evidence): RaftError {
  const problem = `the replay of entries ${base + 1} to ${index} on ${id} gives other results than the earlier run`;
  const cause =
    `An import, a dependency or an outside input has changed under version ${version} of the state machine, or apply ` +
    "is not deterministic, or snapshot and restore lose a part of the state";
  const sentences = [problem, ...changesSince(environment), cause, OTHER_CODE_ADVICE];
  return new RaftError("ERR_MACHINE_MODULE", sentences.join(". "));
}

/** A sentence for each outside input that is known to have changed. */
function changesSince(before: Environment): string[] {
  const after = currentEnvironment();
  const changed = INPUTS.filter(([key]) => before[key] !== after[key] && ![before[key], after[key]].includes(UNKNOWN));
  return changed.map(([key, name]) => `The ${name} has changed from ${before[key]} to ${after[key]}`);
}
