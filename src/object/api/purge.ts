import { RaftError } from "../../base/errors.ts";
import { Purge, type PurgeOptions, type PurgeResult, type PurgeStep } from "../../client/purge.ts";
import type { StateRecord } from "../../machine/offers.ts";
import { Retention } from "../events/retention.ts";
import { ask } from "../executor/store-reads.ts";
import { removeHidden } from "../history/sweeper.ts";
import type { HandleTarget } from "../serving/forwarder.ts";
import type { Served } from "../serving/serve.ts";
import { EXPIRY_PREFIX, integerAt } from "../store/keys.ts";
import { RELEASE } from "../store/protocol.ts";

/** Implements `ObjectHandle.purge`. What is obsolete leaves the state first, and then the engine purges its files or keys. */
export function purgeObjects(served: HandleTarget, options: PurgeOptions): Promise<PurgeResult> {
  const context = { inform: served.inform, stallCause: () => served.backend.session.stallCause };
  return Purge.run(options, context, async (purge) => {
    const limits = { signal: purge.signal, timeoutMs: Number.POSITIVE_INFINITY };
    const onLatest = <Result>(request: (latest: Served) => Promise<Result>) =>
      served.forwarder?.repeatable(limits, request) ?? request(served);
    const take: PurgeStep = (state, signal) => onLatest(async (latest) => purgeStepOf(latest)(state, signal));
    await purge.awaitEngine(take);
    await onLatest(({ session, backend }) => removeHidden(session, backend.clock, limits));
    await onLatest((latest) => dropExpiredReceipts(latest, limits));
    await onLatest((latest) => dropLeftovers(latest, limits));
    return purge.takeSteps(take);
  });
}

/** The limits of a request. The purge's signal ends it. */
interface Limits {
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
}

/** Without `eventRetentionMs`, only later calls with idempotency keys would remove them. */
async function dropExpiredReceipts({ session, backend: { clock } }: Served, limits: Limits): Promise<void> {
  const [first] = await ask<StateRecord[]>(
    session,
    { ask: "records", prefix: EXPIRY_PREFIX, from: EXPIRY_PREFIX },
    limits,
  );
  if (first === undefined || integerAt(first[0], EXPIRY_PREFIX.length) >= clock.wall()) return;
  await new Retention(session, clock, Number.MAX_SAFE_INTEGER, limits.signal).sweep();
}

/**
 * Drops the staged parts of commits, which a killed process leaves behind; a live one repeats its commit. Sessions keep their
 * last results, such as leased tasks. A command acknowledges those of this process, and a new session evicts the expired ones.
 */
async function dropLeftovers({ session, backend }: Served, limits: Limits): Promise<void> {
  await session.propose([RELEASE, "", true], limits);
  await backend.newSession?.().propose([RELEASE, "", false], limits);
}

function purgeStepOf({ backend, stopping }: Served): PurgeStep {
  if (stopping.aborted) throw new RaftError("ERR_STOPPED", "the objects have stopped");
  if (backend.purgeStep !== undefined) return backend.purgeStep;
  const problem = "purge: an earlier version of flotilla serves these objects since a hot reload";
  throw new RaftError("ERR_INVALID_OPTION", `${problem}; restart the process`);
}
