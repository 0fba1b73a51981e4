import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { withTimeout } from "../../base/time/with-timeout.ts";
import { IDENTITY_FILE, SPARE_FILE } from "../../cluster/directory/identity-file.ts";
import { isShortage } from "../../storage/files/shortage.ts";
import { type Holder, parseHolder } from "../../storage/lock/holder.ts";
import { lockFile } from "../../storage/lock/lock-chain.ts";
import { isSocketName } from "./files.ts";

/*
 * The app's thread and the relay must not wait for a disk that hangs. So they use a directory asynchronously, and one
 * operation at a time, which lets such a disk occupy only one thread of Node's pool for each of them. Sockets can only
 * be bound and connected synchronously, which is done right after their directory has answered.
 */

/** How long to wait for the first directory to answer, and then for the others. */
const WAIT_MS = { first: 10_000, others: 1_000 } as const;

const queues = new Map<string, Promise<unknown>>();

/** Runs `work` once the earlier work of this thread on the directory has finished. */
export function serially<Result>(directory: string, work: () => Promise<Result>): Promise<Result> {
  const result = (queues.get(directory) ?? Promise.resolve()).then(work);
  const tail: Promise<unknown> = result
    .catch(() => {})
    .then(() => queues.get(directory) === tail && queues.delete(directory));
  queues.set(directory, tail);
  return result;
}

/**
 * Runs `work` on all directories, and does not wait long for stragglers once it has returned something for one.
 * @returns the outcomes so far, in the order of the directories. Those that have not answered are left out.
 */
export async function askAll<Result>(
  directories: readonly string[],
  work: (directory: string) => Promise<Result>,
): Promise<{ readonly results: Result[]; readonly errors: unknown[] }> {
  const results = new Map<string, Result>();
  const errors: unknown[] = [];
  const answers = directories.map(async (path) => void results.set(path, await serially(path, () => work(path))));
  const all = Promise.all(answers.map((answer) => answer.catch((error) => void errors.push(error)))).then(() => {});
  const first = Promise.any(answers).catch(() => {});
  await withTimeout(first, WAIT_MS.first);
  await withTimeout(all, WAIT_MS.others);
  return { results: directories.flatMap((path) => (results.has(path) ? [results.get(path) as Result] : [])), errors };
}

/** What a directory contains. */
export interface Survey {
  readonly directory: string;
  readonly names: readonly string[];
  /** The names of the sockets of processes that own it or try to. */
  readonly sockets: readonly string[];
  readonly holder: Holder | undefined;
  /** Whether it has a `cluster.json` or a spare of it, and so is no mere mount point. */
  readonly hasIdentity: boolean;
  /** The ids of the clusters that those files name. */
  readonly clusters: readonly string[];
}

/**
 * Surveys those of the directories that can be read.
 * @throws a resource exhaustion error, which would hide them; RaftError `ERR_DIRECTORY_ABSENT` if all of them hang.
 */
export async function surveyAll(directories: readonly string[]): Promise<Survey[]> {
  const { results, errors } = await askAll(directories, survey);
  const shortage = errors.find(isShortage);
  if (shortage !== undefined) throw shortage;
  if (directories.length > 0 && results.length + errors.length === 0) {
    throw new RaftError("ERR_DIRECTORY_ABSENT", `the disk of ${directories.join(", ")} does not answer`);
  }
  return results;
}

/** Call this only within `serially` for the directory. @throws the error of the file system. */
export async function survey(directory: string): Promise<Survey> {
  const names = await readdir(directory);
  const clusters: string[] = [];
  for (const file of [IDENTITY_FILE, ...names.map((name) => join(name, SPARE_FILE))]) {
    clusters.push(...clusterIn(await textOf(join(directory, file))));
  }
  return {
    directory,
    names,
    sockets: names.filter(isSocketName),
    holder: parseHolder(await textOf(lockFile(directory))),
    hasIdentity: names.includes(IDENTITY_FILE) || clusters.length > 0,
    clusters,
  };
}

/** Empty if the file cannot be read. A start explains why. */
function textOf(file: string): Promise<string> {
  return readFile(file, "utf8").catch((error: unknown) => (isShortage(error) ? Promise.reject(error) : ""));
}

function clusterIn(text: string): string[] {
  return unlessThrown(() => [JSON.parse(text).cluster]) ?? [];
}
