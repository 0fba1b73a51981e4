import { dirname, isAbsolute } from "node:path";
import type { ConfigurationReport } from "../../actors/shared/protocol.ts";
import { latestVoters } from "../../actors/supervision/start/first-start.ts";
import { refusalOf } from "../../cluster/backup/rebuild.ts";
import { MOVED_ADVICE, SILENT_ADVICE } from "../../cluster/directory/advice.ts";
import { shellWord } from "../../cluster/directory/etcd-directory.ts";
import { initialOf } from "../../cluster/directory/identity.ts";
import { isQuorum } from "../../raft/quorum.ts";
import type { StoreReport } from "../../storage/inspection/store-report.ts";
import { describeLaterFormat } from "../../storage/tables/opening.ts";
import type { Inspected } from "./report.ts";
import type { FoundStores } from "./stores.ts";

/** What a start would do with the stores of a cluster, and how to repair them. */
export interface Verdict {
  /** Whether a start accepts the stores of a majority of the voters. Null if too little could be read to tell. */
  readonly starts: boolean | null;
  /** The peers whose stores it refuses. */
  readonly refused: readonly string[];
  /** What to do. Undefined if nothing needs repair. */
  readonly advice?: string;
  /** The shell commands that `advice` refers to, in order. */
  readonly commands: readonly string[];
}

/** The verdict on a cluster. Undefined for a single store. */
export function verdictOf(found: FoundStores, stores: readonly Inspected[]): Verdict | undefined {
  const { stored, problems, code } = found;
  const sound = stores.filter(({ report }) => report.problems.length === 0);
  const refused = stores.filter((store) => !sound.includes(store) && !store.isUnread).map(({ peer }) => peer);
  const hasSilent = stores.some(({ isSilent }) => isSilent);
  if (stored === undefined) {
    if (problems.length === 0) return undefined;
    const starts = code === "ERR_STORAGE_CORRUPT" || code === "ERR_STORAGE_LOST" ? false : null;
    if (code !== "ERR_STORAGE_CORRUPT") return { starts, refused, advice: `${problems[0]}.`, commands: [] };
    if (hasSilent) return { starts, refused, advice: `${SILENT_ADVICE}.`, commands: [] };
    const { advice, commands } = salvage([found.directory], stores);
    return { starts, refused, advice: `If it has other directories, inspect those. ${advice}`, commands };
  }
  const { identity } = stored;
  const initial = initialOf(identity);
  const voters = latestVoters(sound.map(({ peer, report }) => [peer, membersOf(report, initial)])) ?? initial;
  const starts = isQuorum(voters, (voter) => sound.some(({ peer }) => peer === voter));
  const verdict = (advice: string, ...commands: string[]) => ({ starts, refused, advice, commands });
  if (stores.some(({ isUnread }) => isUnread)) {
    const advice = "Make all stores readable, and run this again. One that is lost for good needs flotilla rebuild.";
    return { ...verdict(hasSilent ? `${SILENT_ADVICE}.` : advice), starts: starts || null };
  }
  if (starts && refused.length === 0) return { starts, refused, commands: [] };
  if (stores.some(({ report }) => describeLaterFormat(report.format) !== undefined))
    return verdict("Use the version of flotilla that wrote the stores, or a later one.");
  const present = Object.values(stored.present);
  const unusable = found.stores.filter(({ absence, refusal }) => absence ?? refusal).map(({ path }) => dirname(path));
  const isAbsent = found.stores.some(({ absence }) => absence !== undefined);
  const mount = isAbsent ? `If a disk is not mounted, mount it. ${MOVED_ADVICE}. ` : "";
  const hasSource = sound.some(({ isIntact }) => isIntact) && unusable.every(isAbsolute);
  if (hasSource && refused.length > 0 && refusalOf(identity, voters, refused, false) === undefined) {
    const blank = [...new Set(unusable)];
    const empty = blank.length === 0 ? "" : ` put an empty folder in the place of ${blank.join(" and ")},`;
    const paths = new Set([...present.filter((path) => !blank.includes(path)), ...blank]);
    const command = `flotilla rebuild ${[...paths, ...refused].map(shellWord).join(" ")}`;
    return verdict(`${mount}To replace what is lost, stop the app,${empty} and run:`, command);
  }
  if (starts) return verdict(`${mount}To replace what is lost, start the app, and call replacePeer.`);
  const { advice, commands } = salvage(present, stores);
  return verdict(mount + advice, ...commands);
}

/** What a peer with this store reports at its start. One without a store begins with the first configuration. */
function membersOf(report: StoreReport, initial: readonly string[]): ConfigurationReport {
  const { log, configuration, changes, snapshot, applied } = report;
  const first = { voters: initial };
  const committed = changes.findLast(({ index }) => index <= (applied?.index ?? 0)) ?? snapshot;
  const end = { lastTerm: log?.terms.at(-1)?.term ?? 0, lastIndex: log?.lastIndex ?? 0 };
  return { ...end, latest: configuration ?? first, committed: committed?.configuration ?? first };
}

function salvage(directories: readonly string[], stores: readonly Inspected[]) {
  const restore = "Restore a backup or the archive into an empty directory";
  if (!stores.some(({ isIntact }) => isIntact)) return { advice: `No store is left. ${restore}.`, commands: [] };
  const paths = directories.map(shellWord).join(" ");
  return {
    advice: `${restore}, or salvage the best store, which may lack acknowledged commands:`,
    commands: [`flotilla backup --salvage ${paths} salvaged.backup`, "flotilla restore salvaged.backup restored"],
  };
}

/** The lines that end the report on a cluster. */
export function verdictInText(verdict: Verdict | undefined): string {
  if (verdict === undefined) return "";
  const { starts, refused, advice, commands } = verdict;
  const without = refused.length === 0 ? "" : `, but without ${refused.join(", ")}`;
  const failure = starts === null ? "it is unknown whether the cluster can start" : "the cluster CANNOT start";
  const outcome = starts ? `the cluster can start${without}` : failure;
  const lines = [
    `verdict: ${outcome}`,
    ...(advice === undefined ? [] : [advice]),
    ...commands.map((line) => `  ${line}`),
  ];
  return `\n${lines.join("\n")}\n`;
}
