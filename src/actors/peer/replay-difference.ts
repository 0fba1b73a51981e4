import { RaftError } from "../../base/errors.ts";
import type { Environment, Evidence } from "../../directory/evidence-file.ts";

/** What a replay has changed. `bytes`: only the snapshot's bytes. */
export type Difference = "results" | "bytes";

type Digests = Pick<Evidence, "results" | "state">;

/** Equal bytes in order settle it, since a deploy may change the shape of a result. A restore may reorder the bytes. */
export function differenceOf(before: Digests, after: Digests): Difference | undefined {
  const hasStates = before.state !== undefined && after.state !== undefined;
  if (hasStates && before.state.inOrder === after.state.inOrder) return undefined;
  if (before.results !== after.results) return "results";
  return hasStates && before.state.anyOrder !== after.state.anyOrder ? "bytes" : undefined;
}

export function currentEnvironment(): Environment {
  const { timeZone = "unknown", locale } = new Intl.DateTimeFormat().resolvedOptions();
  return { timeZone, locale, node: process.version };
}

const FINDINGS: Record<Difference, string> = {
  results: "has given other results than before",
  bytes: "has reached a state whose snapshot has other bytes than before, which may only be a new format",
};

const INPUTS = [
  ["timeZone", "time zone"],
  ["locale", "locale"],
  ["node", "version of Node.js"],
] as const;

const ADVICE =
  "To go back, stop at once, before any new command, and start the previous code in its environment; a peer that " +
  "was behind may then need replacing. To accept the new rules, take a backup and restore it into an empty " +
  "directory, which makes the peers equal. Next time, raise version and keep the old rule for old commands, or let " +
  "the previous code call snapshot() before it stops. The option checkReplay: false turns this check off";

/** The warning for a peer whose replay has differed from this evidence. */
export function replayWarning(id: string, difference: Difference, evidence: Evidence): RaftError {
  const { base, index, version, environment: before } = evidence;
  const after = currentEnvironment();
  const changed = INPUTS.filter(([key]) => before[key] !== after[key]);
  const changes = changed.map(([key, name]) => `The ${name} has changed from ${before[key]} to ${after[key]}`);
  const sentences = [
    `the replay of entries ${base + 1} to ${index} on ${id} ${FINDINGS[difference]}`,
    `The state machine still has version ${version}, so its code, a dependency or an outside input has changed`,
    ...(changes.length > 0 ? changes : ["The time zone, the locale and the version of Node.js are the same"]),
    "Each peer replays from its own snapshot, so the peers may now differ from each other",
    ADVICE,
  ];
  return new RaftError("ERR_MACHINE_MODULE", sentences.join(". "));
}
