import { RaftError } from "../../base/errors.ts";
import { DEFAULT_OPTIONS } from "../../client/call.ts";
import type { QueryOptions } from "../../client/call-options.ts";
import { delay, nextIteration, performance } from "../../timers.ts";
import { isSameIndex } from "../classes/index-definition.ts";
import { randomId } from "../common/ids.ts";
import { OPEN_MS } from "../executor/executor.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { ask } from "../executor/store-reads.ts";
import { oldOwner, UNKNOWN_QUERY } from "../store/format-errors.ts";
import { findIndex } from "../store/indexes.ts";
import {
  DEFINE_INDEX,
  DROP_INDEX,
  EACH_FORMAT,
  HEAD,
  type Head,
  INDEX_FORMAT,
  INDEX_STEP,
  type IndexCommand,
  type IndexRefusal,
  type StoredIndex,
} from "../store/protocol.ts";
import { type AskIndex, findPage } from "./queries.ts";

// Defines, builds and removes the indexes of a process. The steps are commands, so any process can continue them.

/** How often progress is logged, how often a waiting query is retried, and the pause after a failed step. */
const PROGRESS_MS = 2_000;
const POLL_MS = 20;
const RETRY_MS = 200;

/**
 * Stores the indexes that the classes declare, unless the store has them.
 * @returns all stored indexes.
 * @throws RaftError `ERR_MACHINE_MODULE` if one is stored with another definition; the errors of `Session`.
 */
export async function defineIndexes({ session, descriptions }: FeatureHost): Promise<readonly StoredIndex[]> {
  const options = { timeoutMs: OPEN_MS };
  const { format = 0, indexes = [] } = await ask<Head>(session, HEAD, options);
  let all = indexes;
  for (const [className, { indexes: declared }] of descriptions) {
    for (const definition of declared) {
      if (format < INDEX_FORMAT) throw oldOwner("indexes");
      if (format < EACH_FORMAT && definition.each !== undefined) throw oldOwner("indexes with `each`");
      if (findIndex(all, className, definition.name) === undefined) {
        all = await send(session, [DEFINE_INDEX, randomId(), className, definition], options);
      }
      const stored = findIndex(all, className, definition.name) as StoredIndex;
      if (isSameIndex(stored, definition)) continue;
      const problem = `the index ${stored.name} of ${className} is stored as ${JSON.stringify({ fields: stored.fields, unique: stored.unique, each: stored.each })}`;
      const advice = `give the new definition another name, and remove the old one with dropIndex(${JSON.stringify(stored.name)})`;
      throw new RaftError("ERR_MACHINE_MODULE", `${problem}: ${advice}`);
    }
  }
  // Methods cannot wait for a build. After an import, that of a small class thus ends before the first call.
  const unbegun = format < EACH_FORMAT ? [] : all.filter(({ phase, visited }) => phase === "building" && visited === 0);
  for (const _ of unbegun) all = await send(session, [INDEX_STEP], options);
  return all;
}

/** Removes an index. Its entries are deleted in the background. @returns whether it existed. */
export async function removeIndex(host: FeatureHost, className: string, name: string): Promise<boolean> {
  const { indexes = [] } = await ask<Head>(host.session, HEAD);
  if (findIndex(indexes, className, name) === undefined) return false;
  const all = await send(host.session, [DROP_INDEX, randomId(), className, name]);
  host.refresh();
  void finishIndexes(host, all);
  return true;
}

/**
 * Runs steps until every index is built or removed, or the objects stop. It logs progress and problems, and never
 * rejects.
 */
export async function finishIndexes(host: FeatureHost, indexes: readonly StoredIndex[]): Promise<void> {
  const { session, stopping: signal, inform, warn } = host;
  let all = indexes;
  let reportedAt = Number.NEGATIVE_INFINITY;
  while (!signal.aborted && all.some(({ phase }) => phase !== "ready")) {
    const before = all.find(({ phase }) => phase === "building");
    if (before !== undefined && performance.now() - reportedAt >= PROGRESS_MS) {
      inform(`building the index ${before.name} of ${before.class}: ${before.visited} objects so far`);
      reportedAt = performance.now();
    }
    try {
      all = await send(session, [INDEX_STEP], { signal });
      await nextIteration();
    } catch {
      await delay(RETRY_MS, undefined, { signal }).catch(() => {});
    }
    const after = all.find(({ id }) => id === before?.id);
    if (after?.phase === "ready")
      inform(`the index ${after.name} of ${after.class} is built from ${after.visited} objects`);
  }
  for (const { class: className, name, problems } of all) {
    if (problems === 0 || signal.aborted) continue;
    await probe(askIndex(host, { signal }), className, name).catch(
      (error: RaftError) => error.code === "ERR_INDEX_UNAVAILABLE" && warn(error),
    );
  }
}

/** Waits until an index answers queries, and its keys are checked in every later commit. @throws as `findPage` does. */
export async function waitForIndex(
  host: FeatureHost,
  className: string,
  name: string,
  options: Pick<QueryOptions, "timeoutMs" | "signal">,
): Promise<void> {
  const query = askIndex(host, options, options.timeoutMs ?? Number.POSITIVE_INFINITY);
  await probe(query, className, name);
  // A batch in flight may have found a key free before the build reached its holder. The steps of a build keep the
  // store's version, so change it: that batch then has a conflict, and runs again. No index has the empty name.
  await send(host.session, [DROP_INDEX, randomId(), className, ""], options);
  host.refresh();
  await probe(query, className, name);
}

/** The cheapest query of an index. */
async function probe(query: AskIndex, className: string, name: string): Promise<void> {
  await findPage(query, className, name, { limit: 1, select: [] });
}

/** Sends the requests of one query. While the index is being built it waits, for up to `patienceMs`. */
export function askIndex(
  { session }: FeatureHost,
  options: Omit<QueryOptions, "client">,
  patienceMs = options.timeoutMs ?? DEFAULT_OPTIONS.timeoutMs,
): AskIndex {
  const until = performance.now() + patienceMs;
  return async (query) => {
    for (let progress = -1; ; await delay(POLL_MS)) {
      const { answer } = await session.read<Awaited<ReturnType<AskIndex>>>(query, options).catch(explainOldOwner);
      if (!isBuilding(answer) || performance.now() + POLL_MS >= until) return answer;
      // The process that began the build may have died.
      if (answer.progress === progress) await send(session, [INDEX_STEP]).catch(() => {});
      progress = answer.progress;
    }
  };
}

function explainOldOwner(error: RaftError): never {
  throw error.code === "ERR_MACHINE_THREW" && error.message.includes(UNKNOWN_QUERY)
    ? oldOwner("filters and sums")
    : error;
}

function isBuilding(answer: object): answer is IndexRefusal & { refusal: "building" } {
  return "refusal" in answer && answer.refusal === "building";
}

async function send(
  session: FeatureHost["session"],
  command: IndexCommand,
  options = {},
): Promise<readonly StoredIndex[]> {
  return (await session.propose<StoredIndex[]>(command, options)).result;
}
