import { sleep } from "../../../base/time/clock.ts";
import type { Description } from "../classes/description.ts";
import { emptyContext } from "../common/async-context.ts";
import { OPEN_MS } from "../executor/executor.ts";
import { ask } from "../executor/store-reads.ts";
import { CHECK_OPTIONS, NEW_ENTRIES, watchOf } from "../executor/store-watch.ts";
import { HEAD, type Head, type LayoutsText, type StoredIndex, type Version } from "../store/protocol.ts";
import { Survey } from "../upgrade/survey.ts";
import type { CatchUp, CatchUpHost } from "./catch-up.ts";

/** How often a process looks for the objects of other releases. The replica must still have the changes of that time. */
const FOLLOW_MS = 500;

interface Host extends CatchUpHost {
  readonly catchUpOf: (className: string) => CatchUp;
}

/**
 * Starts the migration of each class, and waits for those that a unique index needs.
 * @param indexes all that are stored.
 * @param mayPoll whether the process follows the log while it is idle.
 * @throws the errors of `Session`.
 */
export async function startMigrations(host: Host, indexes: readonly StoredIndex[], mayPoll: boolean) {
  const names = [...host.descriptions.keys()];
  const start = async (name: string) => host.catchUpOf(name).start(await keysNeedPass(host, name, indexes));
  await Promise.all(names.map(start));
  if (host.backend.isAlone !== undefined) return;
  void emptyContext().runInAsyncScope(() => follow(host, names.map(host.catchUpOf), mayPoll));
}

async function keysNeedPass({ session, descriptions }: Host, name: string, indexes: readonly StoredIndex[]) {
  const unique = indexes.filter((index) => index.class === name && index.unique && index.phase !== "dropping");
  const options = { timeoutMs: OPEN_MS };
  const text = unique.length > 0 && (await ask<LayoutsText | null>(session, { ask: "layouts", class: name }, options));
  if (!text) return false;
  const expected = descriptions.get(name) as Description;
  const unmigrated = await new Survey(name).compare(expected, text, (query) => ask(session, query, options));
  return unique.some((index) => unmigrated.refusalOfKey(index) !== undefined);
}

/** Starts rounds until the objects stop. It sends nothing while the log stands still, and never rejects. */
async function follow({ session, backend, stopping: signal }: Host, all: readonly CatchUp[], mayPoll: boolean) {
  let seen: Version | undefined;
  while (!signal.aborted) {
    await sleep(backend.clock, FOLLOW_MS, signal);
    if (signal.aborted || !(mayPoll || all.some(({ isActive }) => isActive))) continue;
    const isUnsettled = all.some((one) => one.isUnsettled);
    let checks = 0;
    // The wait also ends at the next log entry, so that the pause limits the reads while the log grows.
    const check = async () => {
      const { version } = await ask<Head>(session, HEAD, { ...CHECK_OPTIONS, signal });
      return isUnsettled || version !== seen || ++checks > 1 ? version : undefined;
    };
    const version = await watchOf(session)
      .until(NEW_ENTRIES, signal, check)
      .catch(() => seen);
    if (!isUnsettled && version === seen) continue;
    // A running round may have missed this change.
    seen = all.some(({ running }) => running !== undefined) ? undefined : version;
    for (const one of all) one.follow();
  }
}
