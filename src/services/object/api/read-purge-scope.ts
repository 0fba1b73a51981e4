import { strictOptions } from "../../../base/options/option-names.ts";
import { WAIT_NAMES } from "../../../cluster/client/call-options.ts";
import { NO_CLASSES } from "../../../encoding/values/classes.ts";
import { serialize } from "../../../encoding/values/copy.ts";
import { gated } from "../executor/archive-gate.ts";
import { ask } from "../executor/store-reads.ts";
import type { HandleTarget } from "../serving/forwarder.ts";
import type { PurgeScope } from "../serving/purge-scope.ts";
import type { Served } from "../serving/serve.ts";
import { EXPIRY_PREFIX, integerAt, RECEIPT_PREFIX, sortable } from "../store/keys.ts";
import type { Receipt } from "../store/protocol.ts";
import { pagesOf } from "../store/records.ts";
import { mayBeProgress } from "../store/work/bulk-step.ts";
import type { Limits } from "./work-scans.ts";

const SCOPE = strictOptions<Limits>("purgeScope: ", WAIT_NAMES);
const IN_MEMORY = { storage: "memory", hasArchive: false, compactsEtcd: false } as const;
/** How many pages of receipts are examined. */
const MAX_PAGES = 2;
const PLAIN_RESULTS = [undefined, null, true, false].map((value) => serialize(value, "", NO_CLASSES));

/** Implements `ObjectHandle.purgeScope`. */
export async function readPurgeScope(served: HandleTarget, limits: Limits): Promise<PurgeScope> {
  SCOPE.check(limits);
  const newest = await served.forwarder?.repeatable(limits, async ({ backend }) => backend.storage);
  const until = await gated(served.session, limits, () => lastResultExpiry(served, limits));
  const resultsUntil = until === undefined ? undefined : new Date(until);
  return { ...(newest ?? served.backend.storage ?? IN_MEMORY), resultsUntil };
}

async function lastResultExpiry({ session, backend, idempotencyMs }: Served, limits: Limits) {
  const now = backend.clock.wall();
  const records = (prefix: string, start?: string) => pagesOf((query) => ask(session, query, limits), prefix, start);
  let [last, pages] = [Number.NEGATIVE_INFINITY, 0];
  for await (const page of records(RECEIPT_PREFIX)) {
    for (const [expires, , result] of page.map(([, receipt]) => receipt as Receipt))
      if (!PLAIN_RESULTS.includes(result) && !mayBeProgress(result)) last = Math.max(last, expires);
    if (++pages > MAX_PAGES) break;
  }
  if (pages <= MAX_PAGES) return last >= now ? last : undefined;
  // Another process may have a longer `idempotencyMs`. The keys are hashes, so few receipts expire after all of that sample.
  last = Math.max(last, now + idempotencyMs);
  for await (const page of records(EXPIRY_PREFIX, EXPIRY_PREFIX + sortable(last)))
    for (const [key] of page) last = Math.max(last, integerAt(key, EXPIRY_PREFIX.length));
  return last;
}
