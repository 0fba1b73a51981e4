import { RaftError } from "../../../base/errors/errors.ts";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { OTHER_CODE_ADVICE } from "../advice.ts";
import type { Environment } from "../evidence.ts";

/** The entries after `base` up to `index`, with the version and the environment of their earlier run. */
interface Replayed {
  readonly base: number;
  readonly index: number;
  readonly version: number;
  readonly environment: Environment;
}

const UNKNOWN = "unknown";

export const UNKNOWN_ENVIRONMENT: Environment = { timeZone: UNKNOWN, locale: UNKNOWN, node: process.version };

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

/** The error that ends a peer whose replay under `version` has differed from the earlier run. */
export function replayDifference(id: string, earlier: Replayed, version: number): RaftError {
  return version > earlier.version ? failureDifference(id, earlier, version) : resultDifference(id, earlier);
}

function resultDifference(id: string, { base, index, version, environment }: Replayed): RaftError {
  const problem = `the replay of entries ${base + 1} to ${index} on ${id} gives other results than the earlier run`;
  const cause =
    `An import, a dependency or an outside input has changed under version ${version} of the state machine, or apply ` +
    "is not deterministic, or snapshot and restore lose a part of the state";
  const sentences = [problem, ...changesSince(environment), cause, OTHER_CODE_ADVICE];
  return new RaftError("ERR_MACHINE_MODULE", sentences.join(". "));
}

function failureDifference(id: string, earlier: Replayed, version: number): RaftError {
  const { base, index, environment } = earlier;
  const problem =
    `in the replay of entries ${base + 1} to ${index} on ${id}, other commands throw under version ${version} of the ` +
    `state machine than under version ${earlier.version}`;
  const advice =
    "A replayed command must succeed or throw as it did, so keep the old rules where context.version is lower. Or start " +
    "the previous code, and end it with stop(), which leaves nothing to replay (with snapshotEvery: 0, call snapshot() " +
    "first). To accept the new outcomes, start once with checkReplay: false";
  return new RaftError("ERR_MACHINE_MODULE", [problem, ...changesSince(environment), advice].join(". "));
}

/** A sentence for each outside input that is known to have changed. */
function changesSince(before: Environment): string[] {
  const after = currentEnvironment();
  const changed = INPUTS.filter(([key]) => before[key] !== after[key] && ![before[key], after[key]].includes(UNKNOWN));
  return changed.map(([key, name]) => `The ${name} has changed from ${before[key]} to ${after[key]}`);
}
