import type { LabEvent } from "../events.ts";
import type { Failure } from "../failure.ts";
import { seconds } from "../rows.ts";
import { failureOf, nameOf, type Operation, quoted } from "./operation.ts";
import { RULES } from "./rules.ts";

// The checker decides that a get is wrong. These functions only name the reason, so they may guess from the texts of values.

/** How many of the last writes are looked up in the log. */
const MAX_COMPARED = 30;

type Write = Operation & { readonly value: string };

interface Evidence {
  readonly get: Operation;
  readonly output: string;
  readonly history: readonly Operation[];
  /** The writes of the key that began before the get ended. */
  readonly writes: readonly Write[];
  /** The writes of which the output consists, in its order. */
  readonly parts: readonly Write[];
  /** The committed commands as JSON. */
  readonly log: readonly string[];
  readonly events: readonly LabEvent[];
}

/** Says what happened to a get that is not linearizable. @param events those before it returned. */
export function explainGet(
  get: Operation,
  history: readonly Operation[],
  commands: readonly unknown[],
  events: readonly LabEvent[],
): Failure {
  const output = get.output ?? "";
  const earlier = history.filter((one): one is Write => one.op !== "get" && one.began.position < endOf(get));
  const writes = earlier.filter(({ key }) => key === get.key);
  const { parts, rest } = split(output, writes);
  if (rest !== "") return foreign(get, rest, earlier);
  const evidence = { get, output, history, writes, parts, events, log: commands.map((one) => JSON.stringify(one)) };
  return repeated(evidence) ?? misplacedPut(evidence) ?? missing(evidence) ?? reapplied(evidence) ?? reordered(evidence);
}

function endOf({ ended }: Operation): number {
  return ended?.position ?? Number.POSITIVE_INFINITY;
}

/** Splits a value into the latest writes that match. `rest` begins where none does. */
function split(output: string, writes: readonly Write[]): { parts: Write[]; rest: string } {
  const parts: Write[] = [];
  for (let at = 0; ; ) {
    const part = writes.findLast(({ value }) => value !== "" && output.startsWith(value, at));
    if (part === undefined) return { parts, rest: output.slice(at) };
    parts.push(part);
    at += part.value.length;
  }
}

/** The indexes of the committed commands that hold a write. */
function indexesOf({ log, events }: Evidence, { value, began }: Write): number[] {
  const before = events
    .slice(0, began.position)
    .reduce((last, event) => (event.kind === "apply" ? Math.max(last, event.index) : last), 0);
  return log.flatMap((command, at) => (at >= before && command.includes(value) ? [at + 1] : []));
}

function placeOf(indexes: readonly number[]): string {
  return `${indexes.length === 1 ? "index" : "the indexes"} ${indexes.slice(0, 6).join(", ")}`;
}

/** Says so if the server of the get has replaced its state since a write began. */
function restoration({ get, events }: Evidence, { began }: Write): string[] {
  const server = get.reply?.server;
  const event = events
    .slice(began.position)
    .findLast(
      (one) =>
        (one.kind === "apply" ? one.isSnapshot : one.kind === "note" && one.text.startsWith("has a snapshot")) &&
        "peer" in one &&
        one.peer === server,
    );
  if (event === undefined) return [];
  const did = event.kind === "apply" ? "received a snapshot in apply()" : "restarted from a snapshot";
  return [`Server ${server} ${did} at ${seconds(event.at)}. It must restore the keys, and what detects duplicates.`];
}

function foreign(get: Operation, rest: string, writes: readonly Write[]): Failure {
  const source = writes.findLast(({ value }) => value !== "" && rest.startsWith(value));
  const why =
    source === undefined
      ? `no put or append has written ${quoted(rest.slice(0, 40))}`
      : `${quoted(source.value)} was written to another key`;
  const headline = `${nameOf(get)} returned ${quoted(get.output ?? "")}, but ${why}.`;
  return failureOf(RULES.values, [headline], source === undefined ? [get] : [source, get], get.reply?.server);
}

function repeated(evidence: Evidence): Failure | undefined {
  const { get, output, parts } = evidence;
  const write = parts.find((part, at) => part.op === "append" && parts.indexOf(part) < at);
  if (write === undefined) return undefined;
  const times = parts.filter((part) => part === write).length;
  const indexes = indexesOf(evidence, write);
  const lines = [
    `${nameOf(write)} was applied ${times === 2 ? "twice" : `${times} times`}: ${nameOf(get)} returned ${quoted(output)}.`,
    ...(indexes.length === 0 ? [] : [`The log has it ${indexes.length === 1 ? "only " : ""}at ${placeOf(indexes)}.`]),
    ...restoration(evidence, write),
  ];
  return failureOf(RULES.once, lines, [write, get], get.reply?.server);
}

function misplacedPut({ get, output, parts }: Evidence): Failure | undefined {
  const put = parts.slice(1).find(({ op }) => op === "put");
  if (put === undefined) return undefined;
  const headline = `${nameOf(put)} did not replace the value: ${nameOf(get)} returned ${quoted(output)}.`;
  return failureOf(RULES.values, [headline], [put, get], get.reply?.server);
}

/** A write that the get had to see: it was acknowledged or read before, and the output's put cannot have replaced it. */
function missing(evidence: Evidence): Failure | undefined {
  const { get, output, history, writes, parts } = evidence;
  const gets = history.filter(({ op, key }) => op === "get" && key === get.key);
  const readerOf = ({ value, began }: Write) =>
    gets.find((one) => endOf(one) > began.position && value !== "" && one.output?.includes(value));
  const knownAt = (write: Write) => Math.min(endOf(write), endOf(readerOf(write) ?? write));
  const base = parts[0]?.op === "put" ? parts[0] : undefined;
  const baseKnownAt = base === undefined ? -1 : Math.min(...parts.map(knownAt));
  // A get may also have shown that a write comes after the put.
  const followsBase = (write: Write) =>
    write.began.position > baseKnownAt ||
    gets.some(
      (one) =>
        endOf(one) < endOf(get) &&
        one.output?.includes(write.value) &&
        (one.began.position > baseKnownAt || one.output.startsWith(base?.value ?? "")),
    );
  const write = writes.findLast(
    (one) => one.value !== "" && !parts.includes(one) && knownAt(one) < get.began.position && followsBase(one),
  );
  if (write === undefined) return undefined;

  const reader = endOf(write) < get.began.position ? undefined : readerOf(write);
  const involved = [write, get, ...(reader === undefined ? [] : [reader])];
  const returned = `${nameOf(get)} returned ${quoted(output)}`;
  const indexes = indexesOf(evidence, write);
  const [index] = indexes;
  const { server, applied = 0 } = get.reply ?? {};
  // The values may be encoded in the commands, which then show nothing.
  const starts = evidence.events
    .filter((event) => event.kind === "start")
    .map(({ command }) => JSON.stringify(command));
  const isLegible =
    starts.length === 0 || history.some(({ value }) => value && starts.some((one) => one.includes(value)));
  if (index === undefined && isLegible) {
    const did = reader === undefined ? "was acknowledged" : "was read";
    const fate = starts.some((one) => one.includes(write.value))
      ? "It was passed to start(), but that entry was never committed."
      : "No leader's start() has accepted it.";
    return failureOf(
      RULES.committed,
      [`${nameOf(write)} ${did}, but is in no log: ${returned}.`, fate],
      involved,
      write.reply?.server,
    );
  }
  const committedAt = evidence.events.findIndex((event) => event.kind === "apply" && event.index === index);
  if (index !== undefined && (committedAt === -1 || committedAt > knownAt(write))) {
    const headline = `${nameOf(write)} was ${reader === undefined ? "acknowledged" : "read"} before it was committed: later, ${returned}.`;
    return failureOf(RULES.committed, [headline], involved, write.reply?.server);
  }
  const stale = `${nameOf(get)} is stale: it returned ${quoted(output)}, without ${nameOf(write)}, which ${reader === undefined ? "had ended" : "had been read"} before.`;
  if (index === undefined || server === undefined) return failureOf(RULES.fresh, [stale], involved, server);
  if (applied < index) {
    return failureOf(
      RULES.fresh,
      [stale, `Server ${server} replied when it had applied index ${applied}, but that write is at index ${index}.`],
      involved,
      server,
    );
  }
  const again = base === undefined ? [] : indexesOf(evidence, base).filter((one) => one <= applied);
  if (base !== undefined && again.some((one) => one < index) && again.some((one) => one > index)) {
    const lines = [
      `${nameOf(base)} was applied twice, and undid ${nameOf(write)}: ${returned}.`,
      `The log has the put at ${placeOf(again)}, and the other write at index ${index}.`,
      ...restoration(evidence, base),
    ];
    return failureOf(RULES.once, lines, [base, ...involved], server);
  }
  const had = `Server ${server} had applied index ${applied}, and the log has that write at ${placeOf(indexes)}.`;
  const later = gets.filter((one) => one.began.position > endOf(get) && one.reply?.server === server);
  const restored = restoration(evidence, write);
  const isSeenLater = later.some((one) => one.output?.includes(write.value));
  const staysMissing = output !== "" && later.some((one) => one.output?.startsWith(output));
  const wasBehind = evidence.events
    .slice(get.began.position)
    .some((event) => event.kind === "apply" && event.peer === server && event.index === index);
  if (isSeenLater || (wasBehind && !staysMissing && restored.length === 0)) {
    const cause = "So the reply has an earlier value, or the result of another operation.";
    return failureOf(RULES.fresh, [stale, had, cause], involved, server);
  }
  const lost = `${nameOf(get)} is stale: it returned ${quoted(output)}, so ${nameOf(write)} is lost, although it was acknowledged.`;
  const causes = restored.length > 0 ? restored : ["It may have been skipped as a duplicate, or overwritten."];
  return failureOf(RULES.kept, [lost, had, ...causes], involved, server);
}

/** A write that the output has in the place of a later copy in the log, after a write that follows its first copy. */
function reapplied(evidence: Evidence): Failure | undefined {
  const { get, output, writes, parts } = evidence;
  for (const [at, part] of [...parts.entries()].slice(-MAX_COMPARED)) {
    const indexes = indexesOf(evidence, part);
    if (indexes.length < 2) continue;
    const passed = at === 0 && part.op === "put" ? writes.filter((one) => !parts.includes(one)) : parts.slice(0, at);
    const other = passed.slice(-MAX_COMPARED).find((one) => {
      const [index = 0] = indexesOf(evidence, one);
      return index > Math.min(...indexes) && index < Math.max(...indexes);
    });
    if (other === undefined) continue;
    const lines = [
      `${nameOf(part)} was applied twice, the second time after ${nameOf(other)}: ${nameOf(get)} returned ${quoted(output)}.`,
      `The log has it at ${placeOf(indexes)}.`,
      ...restoration(evidence, part),
    ];
    return failureOf(RULES.once, lines, [part, other, get], get.reply?.server);
  }
  return undefined;
}

function reordered({ get, output, history, parts }: Evidence): Failure {
  const server = get.reply?.server;
  for (const [at, later] of parts.entries()) {
    const first = parts.slice(0, at).find(({ began }) => endOf(later) < began.position);
    if (first === undefined) continue;
    const headline = `${nameOf(later)} took effect after ${nameOf(first)}, which began after it had ended: ${nameOf(get)} returned ${quoted(output)}.`;
    return failureOf(RULES.order, [headline], [first, later, get], server);
  }
  const before = history.filter((one) => one.key === get.key && one !== get && one.began.position < endOf(get));
  const headline = `${nameOf(get)} returned ${quoted(output)}, which no order of the operations explains. The last ones on this key:`;
  return failureOf(RULES.order, [headline], [...before.slice(-6), get], server);
}
