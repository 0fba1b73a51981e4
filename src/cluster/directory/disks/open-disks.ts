import { RaftError } from "../../../base/errors/errors.ts";
import { withTimeout } from "../../../base/time/with-timeout.ts";
import { majority } from "../../../raft/quorum.ts";
import {
  copyFor,
  describeAbsences,
  directoryIdOf,
  localPeers,
  mergeCopies,
  newSpreadIdentity,
  pathsOfPeers,
} from "../copies.ts";
import { type Identity, peersToOpen } from "../identity.ts";
import { numberedPeers } from "../peer-names.ts";
import type { Disk } from "./disk.ts";

/** How long a start waits for the other directories once those of a majority have answered. They may join later. */
const STRAGGLER_MS = 2_000;
/** How long a start waits for its first lock before it tries the next directory too. */
const FIRST_LOCK_MS = 500;

/** What was found at each path that has answered: a copy of `cluster.json`, nothing at all, or an error. */
type Findings = Map<string, Identity | undefined | RaftError>;

/**
 * Locks the directories that are present, and begins a hold on each. If all are empty, it creates a cluster.
 * @param peers the option `peers`, if it was given.
 * @throws RaftError `ERR_DIRECTORY_IN_USE` if any directory is; `ERR_INVALID_OPTION` if they do not belong together, or
 * the cluster has other peers; the error of an unusable directory, such as `ERR_DIRECTORY_ABSENT`, if none has a cluster.
 */
export async function openDisks(
  paths: readonly string[],
  peers: readonly string[] | undefined,
  diskAt: (path: string) => Disk,
): Promise<{ readonly identity: Identity; readonly isNew: boolean }> {
  const findings: Findings = new Map();
  await takeAll(paths.map(diskAt), undefined, findings);
  if ([...copiesIn(findings).values()].every(({ isUnfinished }) => isUnfinished)) {
    refuseUnusable(findings);
    const created = await create(paths.map(diskAt), peers ?? numberedPeers(paths.length));
    return { identity: created, isNew: true };
  }
  const known = mergeCopies(copiesIn(findings)) as Identity;
  const added = new Set(pathsOfPeers(known).filter((path) => !paths.includes(path)));
  await takeAll([...added].map(diskAt), known.cluster, findings);
  const copies = copiesIn(findings);
  const identity = mergeCopies(copies) as Identity;
  if (peers !== undefined) peersToOpen(paths.join(", "), identity, peers);
  for (const [path, copy] of copies) diskAt(path).begin(directoryIdOf(copy));
  return { identity, isNew: false };
}

async function takeAll(disks: readonly Disk[], cluster: string | undefined, findings: Findings): Promise<void> {
  const { promise: hasMajority, resolve: onMajority } = Promise.withResolvers<void>();
  let isLate = false;
  const takes: Promise<void>[] = [];
  const take = async (disk: Disk) => {
    const found = await disk.take({ cluster }).catch((error: RaftError) => error);
    if (!isLate) findings.set(disk.path, found);
    if (coversMajority(findings)) onMajority();
  };
  // The first lock decides between processes that start at once. Otherwise each might get some, and all would fail.
  for (const disk of inLockOrder(disks)) {
    const taken = take(disk);
    takes.push(taken);
    if (copiesIn(findings).size === 0) await withTimeout(taken, FIRST_LOCK_MS);
    refuseInUse(findings);
  }
  const all = Promise.all(takes).then(() => {});
  if (coversMajority(findings)) onMajority();
  await Promise.race([all, hasMajority]);
  await withTimeout(all, STRAGGLER_MS);
  isLate = true;
  refuseInUse(findings);
}

/** The order in which all processes lock the directories, whatever the order of their option. */
function inLockOrder(disks: readonly Disk[]): Disk[] {
  return disks.toSorted((one, other) => (one.path < other.path ? -1 : 1));
}

function refuseInUse(findings: Findings): void {
  for (const found of findings.values()) {
    if (found instanceof RaftError && found.code === "ERR_DIRECTORY_IN_USE") throw found;
  }
}

/** Without a cluster, every directory must be usable. */
function refuseUnusable(findings: Findings): void {
  const errors = [...findings.values()].filter((found) => found instanceof RaftError);
  const [first] = errors;
  if (first === undefined) return;
  if (first.code !== "ERR_DIRECTORY_ABSENT") throw first;
  const message = `${describeAbsences(errors)}. For a new cluster, all directories must exist and be empty`;
  throw new RaftError(first.code, message, { cause: first });
}

function copiesIn(findings: Findings): Map<string, Identity> {
  const copies = new Map<string, Identity>();
  for (const [path, found] of findings)
    if (found !== undefined && !(found instanceof RaftError)) copies.set(path, found);
  return copies;
}

function coversMajority(findings: Findings): boolean {
  const copies = [...copiesIn(findings).values()].filter(({ isUnfinished }) => !isUnfinished);
  const present = copies.flatMap(localPeers);
  return copies.some(({ peers }) => present.length >= majority(Object.keys(peers).length));
}

/**
 * Marks all directories. The copies say that they are unfinished until the next write, which comes before any peer runs.
 * So a creation that was interrupted can be repeated, instead of leaving directories that count as absent.
 */
async function create(disks: readonly Disk[], peers: readonly string[]): Promise<Identity> {
  const paths = disks.map(({ path }) => path);
  const identity = newSpreadIdentity(peers, paths);
  // One after the other, so that of two processes that start at once, one gets them all.
  for (const disk of inLockOrder(disks)) {
    const copy = await disk.take({ orEmpty: true });
    if (copy !== undefined && !copy.isUnfinished) {
      throw new RaftError("ERR_DIRECTORY_IN_USE", `another process has just created a cluster in ${disk.path}`);
    }
    if (copy !== undefined) await disk.call("refuseTakenFolder", peers[disks.indexOf(disk)] as string);
  }
  const ids = Object.keys(identity.directories ?? {});
  await Promise.all(
    disks.map(async (disk, at) => {
      const id = ids[at] as string;
      await disk.write({ ...copyFor(identity, id), isUnfinished: true });
      disk.begin(id);
    }),
  ).catch(async (error: unknown) => {
    await Promise.allSettled(disks.map((disk) => disk.call("discard", "delete identity", identity)));
    throw error;
  });
  return identity;
}
