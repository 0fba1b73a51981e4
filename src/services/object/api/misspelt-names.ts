import { RaftError } from "../../../base/errors.ts";
import { isTypo } from "../classes/typo.ts";
import { quote } from "../common/limits.ts";
import { queueIn } from "../common/object-names.ts";
import { ask } from "../executor/store-reads.ts";
import type { Served } from "../serving/serve.ts";
import type { Backlog } from "../store/protocol.ts";
import type { Limits } from "./work-scans.ts";

// A repair with a misspelt name succeeds, and affects nothing. It cannot be refused: queues are not declared, and work may
// belong to a class that this process lacks.

/** Warns if this process lacks the class, and has one with nearly that name. */
export function warnOfMisspeltClass(served: Served, method: string, name: string): void {
  if (served.descriptions.has(name)) return;
  suggest(served, `${method}(): this app has no class ${quote(name)}`, name, [...served.descriptions.keys()]);
}

/** Warns if the queue has no tasks, and one with nearly that name is in use. It never rejects, since the repair is done. */
export async function warnOfMisspeltQueue(served: Served, method: string, name: string, limits: Limits): Promise<void> {
  const backlog = await ask<Backlog>(served.session, { ask: "backlog", from: "" }, limits).catch(() => undefined);
  // One page bounds the cost. More queues than that have generated names.
  if (backlog === undefined || backlog.next !== undefined) return;
  if (backlog.queues.some(({ object, pending, failed }) => queueIn(object) === name && pending + failed > 0)) return;
  const names = backlog.queues.map(({ object }) => queueIn(object));
  suggest(served, `${method}(): the queue ${quote(name)} has no tasks`, name, names);
}

function suggest(served: Served, problem: string, name: string, known: readonly string[]): void {
  const meant = known.find((other) => isTypo(name, other));
  if (meant !== undefined)
    served.warnOnce(new RaftError("ERR_INVALID_OPTION", `${problem}; did you mean ${quote(meant)}?`));
}
