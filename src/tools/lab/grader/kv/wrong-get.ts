import { isEqual } from "../../../../base/is-equal.ts";
import { agreeing } from "../../../../base/quantities.ts";
import type { LabEvent } from "../events.ts";
import type { Failure } from "../failure.ts";
import { seconds } from "../rows.ts";
import { CommittedWrites } from "./committed-writes.ts";
import { endOf, failureOf, nameOf, type Operation, quoted, type Write } from "./operation.ts";
import { RULES } from "./rules.ts";
import type { Restoration } from "./servers.ts";

// The checker decides that a history is wrong. These functions only name the reason.

const EXECUTED_AGAIN = "So that one copy was executed again. Only apply() may execute it, and only once.";
export const UNANSWERED = "The clerk had got no reply from any server. Does it await its call?";
/** How much of a snapshot a failure shows. */
const SHOWN_BYTES = 120;

interface Evidence {
  readonly get: Operation;
  /** Such as `clerk 1's get("a") returned ""`. */
  readonly returned: string;
  /** All operations on the key. */
  readonly history: readonly Operation[];
  /** The writes of the key that began before the get ended, without those of "". */
  readonly writes: readonly Write[];
  /** The writes of which the get's value consists, in its order. */
  readonly parts: readonly Write[];
  readonly log: CommittedWrites;
  readonly events: readonly LabEvent[];
  readonly restorations: readonly Restoration[];
}

/**
 * Says what has gone wrong on a key. The log may show that an earlier get was the first wrong one.
 * @param culprit the first get that no order of the operations explains.
 * @param events those before it returned.
 */
export function explainGet(
  culprit: Operation,
  all: readonly Operation[],
  events: readonly LabEvent[],
  restorations: readonly Restoration[],
): Failure {
  const history = all.filter(({ key }) => key === culprit.key);
  const log = new CommittedWrites(writesBefore(culprit, history), events);
  const gets = history.filter((one) => one.output !== undefined && endOf(one) <= endOf(culprit));
  const get = (log.isLegible && log.explains(culprit) ? gets.find((one) => !log.explains(one)) : undefined) ?? culprit;
  const writes = writesBefore(get, history);
  const returned = `${nameOf(get)} returned ${quoted(get.output ?? "")}`;
  const { parts, rest } = split(get.output ?? "", writes);
  const evidence = { get, returned, history, writes, parts, log, restorations, events: events.slice(0, endOf(get)) };
  if (rest !== "") return foreign(evidence, rest, writesBefore(get, all));
  return (
    repeated(evidence) ??
    misplacedPut(evidence) ??
    unawaited(evidence) ??
    uncommitted(evidence) ??
    reapplied(evidence) ??
    missing(evidence) ??
    reordered(evidence)
  );
}

function writesBefore(get: Operation, history: readonly Operation[]): Write[] {
  return history.filter((one): one is Write => Boolean(one.value) && one.began.position < endOf(get));
}

/** Splits a value into the latest writes that match, each once if possible. `rest` begins where none does. */
function split(output: string, writes: readonly Write[]): { parts: Write[]; rest: string } {
  const parts: Write[] = [];
  for (let at = 0; ;) {
    const matching = writes.filter(({ value }) => output.startsWith(value, at));
    const part = matching.findLast((write) => !parts.includes(write)) ?? matching.at(-1);
    if (part === undefined) return { parts, rest: output.slice(at) };
    parts.push(part);
    at += part.value.length;
  }
}

/** A failure that shows at the server of the get. */
function failure({ get }: Evidence, rule: string, lines: readonly string[], writes: readonly Operation[]): Failure {
  return failureOf(rule, lines, [...writes, get], get.reply?.server);
}

function placesOf({ log }: Evidence, write: Write): string[] {
  const indexes = log.indexesOf(write);
  if (indexes.length === 0) return [];
  return [
    `The log has that ${write.op} at ${agreeing(indexes.length, "index", "the indexes")} ${indexes.slice(0, 6).join(", ")}.`,
  ];
}

/** Says so if the server of the get has taken its state from a snapshot that covers a write. */
function restoration({ get, restorations, log }: Evidence, write: Write): string[] {
  const found = restorations.findLast(
    ({ peer, position, index }) =>
      peer === get.reply?.server &&
      position > write.began.position &&
      position <= endOf(get) &&
      (!log.isLegible || index >= log.firstOf(write)),
  );
  if (found === undefined) return [];
  const { peer, at, index, data, isRestart } = found;
  const did = isRestart ? "restarted from a snapshot" : "received a snapshot in apply()";
  const shown = Buffer.from(data.subarray(0, SHOWN_BYTES))
    .toString("latin1")
    .replace(/[^ -~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
  return [
    `Server ${peer} ${did} at ${seconds(at)}. That must restore the keys, and what detects duplicates.`,
    `The snapshot covers index ${index} and has ${data.length} bytes: ${shown}${data.length > SHOWN_BYTES ? "..." : ""}`,
  ];
}

function foreign(evidence: Evidence, rest: string, writes: readonly Write[]): Failure {
  const source = writes.findLast(({ value }) => rest.startsWith(value));
  const why =
    source === undefined
      ? `no put or append has written ${quoted(rest.slice(0, 40))}`
      : `${quoted(source.value)} was written to another key. It may be the result of another operation`;
  return failure(evidence, RULES.values, [`${evidence.returned}, but ${why}.`], source === undefined ? [] : [source]);
}

function repeated(evidence: Evidence): Failure | undefined {
  const { returned, parts } = evidence;
  const write = parts.find((part, at) => part.op === "append" && parts.indexOf(part) < at);
  if (write === undefined) return undefined;
  const times = parts.filter((part) => part === write).length;
  const headline = `${nameOf(write)} was applied twice${times > 2 ? ", and more" : ""}: ${returned}.`;
  const restored = restoration(evidence, write);
  const isOneCopy = evidence.log.indexesOf(write).length === 1 && restored.length === 0;
  const cause = isOneCopy ? [EXECUTED_AGAIN] : restored;
  return failure(evidence, RULES.once, [headline, ...placesOf(evidence, write), ...cause], [write]);
}

/** A write that ended before any server had applied a further command. That needs no guess about the commands. */
function unawaited({ get, returned, writes, parts, log }: Evidence): Failure | undefined {
  const write = writes.findLast(
    (one) =>
      one.reply === undefined &&
      endOf(one) < get.began.position &&
      !parts.includes(one) &&
      log.indexAt(endOf(one)) === log.indexAt(one.began.position),
  );
  if (write === undefined) return undefined;
  const headline = `${nameOf(write)} was acknowledged while it was in no log: ${returned}.`;
  return failureOf(RULES.committed, [headline, UNANSWERED], [write, get]);
}

function misplacedPut(evidence: Evidence): Failure | undefined {
  const put = evidence.parts.slice(1).find(({ op }) => op === "put");
  return (
    put && failure(evidence, RULES.values, [`${nameOf(put)} did not replace the value: ${evidence.returned}.`], [put])
  );
}

/** A write that was acknowledged or read before any server had applied it. */
function uncommitted({ get, returned, writes, parts, log, events }: Evidence): Failure | undefined {
  if (!log.isLegible) return undefined;
  const isEarly = (write: Write, seen: Operation) =>
    endOf(seen) <= endOf(get) && log.firstOf(write) > log.indexAt(endOf(seen));
  const acknowledged = writes.findLast((one) => isEarly(one, one));
  const write = acknowledged ?? parts.find((one) => isEarly(one, get));
  if (write === undefined) return undefined;
  const did = `${nameOf(write)} was ${acknowledged === undefined ? "read" : "acknowledged"}`;
  const fate = log.wasStarted(write)
    ? "It was passed to start(), but that entry was not committed."
    : "No leader's start() has accepted it.";
  const lines =
    log.indexesOf(write).length === 0
      ? [`${did}, but is in no log: ${returned}.`, fate]
      : [`${did} while it was in no log: ${returned}.`, `It was committed only later, at index ${log.firstOf(write)}.`];
  return failureOf(
    RULES.committed,
    [...lines, ...displacement(events, write)],
    [write, get],
    (acknowledged ?? get).reply?.server,
  );
}

/** A write that the value has in the place of a later copy in the log, after a write that follows its first copy. */
function reapplied(evidence: Evidence): Failure | undefined {
  const { get, returned, parts, log } = evidence;
  for (const [at, part] of parts.entries()) {
    const last = log.indexesOf(part).findLast((index) => index <= (get.reply?.applied ?? 0)) ?? 0;
    const isPassed = (one: Write) => (part.op === "put" ? !parts.includes(one) : parts.slice(0, at).includes(one));
    const other = log.inOrder.find(
      (one) => log.firstOf(one) > log.firstOf(part) && log.firstOf(one) < last && isPassed(one),
    );
    if (other === undefined) continue;
    const headline = `${nameOf(part)} was applied twice, the second time after ${nameOf(other)}: ${returned}.`;
    return failure(
      evidence,
      RULES.once,
      [headline, ...placesOf(evidence, part), ...restoration(evidence, part)],
      [part, other],
    );
  }
  return undefined;
}

/** A write that had taken effect before the get began, and that the value's put cannot have replaced. */
function missing(evidence: Evidence): Failure | undefined {
  const { get, history, writes, parts, log, events } = evidence;
  const base = parts[0]?.op === "put" ? parts[0] : undefined;
  const isDue = (write: Write) =>
    log.isLegible
      ? log.firstOf(write) <= log.indexAt(get.began.position) &&
        log.firstOf(write) >= (base === undefined ? 0 : log.firstOf(base))
      : endOf(write) < get.began.position && write.began.position > (base === undefined ? -1 : endOf(base));
  const write = (log.isLegible ? log.inOrder : writes).findLast((one) => !parts.includes(one) && isDue(one));
  if (write === undefined) return undefined;

  const had = endOf(write) < get.began.position ? "acknowledged" : "committed";
  const output = get.output ?? "";
  const stale = `${nameOf(get)} is stale: it returned ${quoted(output)}, without ${nameOf(write)}, which was ${had} before.`;
  const { server, applied = 0 } = get.reply ?? {};
  if (server === undefined)
    return failure(evidence, RULES.fresh, [stale, "The clerk got no reply from any server."], [write]);
  if (!log.isLegible) return failure(evidence, RULES.fresh, [stale, ...restoration(evidence, write)], [write]);
  const index = log.firstOf(write);
  const progress = `Server ${server} replied when it had applied index ${applied}, and that ${write.op} is at index ${index}.`;
  if (applied < index) return failure(evidence, RULES.fresh, [stale, progress], [write]);

  const displaced = displacement(events, get);
  if (displaced.length > 0) return failure(evidence, RULES.committed, [stale, ...displaced], [write]);

  const later = history.filter((one) => one.began.position > endOf(get) && one.reply?.server === server);
  const restored = restoration(evidence, write);
  const staysMissing = later.some((one) => (output === "" ? one.output === "" : one.output?.startsWith(output)));
  const wasBehind = events
    .slice(get.began.position)
    .some((one) => one.kind === "apply" && one.peer === server && one.index === index);
  if (later.some((one) => one.output?.includes(write.value)) || (wasBehind && !staysMissing && restored.length === 0)) {
    const cause = `${restored.length > 0 ? "Or else" : "So"} the reply has a value that was read too early, or the result of another operation.`;
    return failure(evidence, RULES.fresh, [stale, progress, ...restored, cause], [write]);
  }
  const lost = `${staysMissing ? "So the write is" : "The write may be"} lost: skipped as a duplicate, or not executed on this server.`;
  return failure(evidence, RULES.kept, [stale, progress, ...(restored.length > 0 ? restored : [lost])], [write]);
}

/** Says so if the server that answered an operation had started a command for it, whose index another one has taken. */
function displacement(events: readonly LabEvent[], { number, began, ended, reply }: Operation): string[] {
  const own = events
    .slice(began.position, ended?.position)
    .filter((one) => "peer" in one && one.peer === reply?.server && one.kind !== "save");
  const start = own.findLast((one, at) => {
    const cause = own[at - 1];
    return one.kind === "start" && cause?.kind === "service" && cause.step === "arrival" && cause.operation === number;
  });
  if (start?.kind !== "start") return [];
  const applied = own.find((one) => one.kind === "apply" && one.index === start.index && !one.isSnapshot);
  if (applied?.kind !== "apply" || isEqual(applied.command, start.command)) return [];
  return [`Server ${start.peer} had started it at index ${start.index}, but another command took that index.`];
}

function reordered(evidence: Evidence): Failure {
  const { get, returned, history, parts } = evidence;
  for (const [at, later] of parts.entries()) {
    const first = parts.slice(0, at).find(({ began }) => endOf(later) < began.position);
    if (first === undefined) continue;
    const headline = `${nameOf(later)} took effect after ${nameOf(first)}, which began after it had ended: ${returned}.`;
    return failure(evidence, RULES.order, [headline], [first, later]);
  }
  const before = history.filter((one) => one !== get && one.began.position < endOf(get));
  const headline = `${returned}, which no order of the operations explains. The last ones on this key:`;
  return failure(evidence, RULES.order, [headline], before.slice(-6));
}
