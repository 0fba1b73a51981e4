import { inspectShort } from "../../testing/inspect-short.ts";
import type { LabEvent } from "./events.ts";

/** A request of a run. */
export type RequestEvent = Extract<LabEvent, { kind: "request" }>;

/** An event in words: a line of the timeline, and a row of the page. */
export interface Row {
  readonly event: LabEvent;
  /** The column. Undefined for a step of the test. */
  readonly peer: number | undefined;
  readonly text: string;
  /** For the events of a call: its request. */
  readonly request?: RequestEvent;
  /** If a message is received here: the position of the row that sent it. */
  readonly sentIn?: number | undefined;
  /** If a message is sent here and lost: the peer that it was meant for. */
  readonly lostTo?: number | undefined;
}

/** Describes each event. A message counts as lost once its caller has learned of the loss. */
export function rowsOf(events: readonly LabEvent[]): Row[] {
  const requests = new Map<number, RequestEvent>();
  const lastSent = new Map<number, number>();
  const arrived = new Set(events.flatMap((event) => (event.kind === "arrival" ? [event.call] : [])));
  const answers = new Map(events.flatMap((event) => (event.kind === "answer" ? [[event.call, event.reply]] : [])));

  return events.map((event, position): Row => {
    if (!("call" in event)) return { event, peer: event.peer, text: describe(event) };
    if (event.kind === "request") requests.set(event.call, event);
    const request = requests.get(event.call);
    if (request === undefined) return { event, peer: undefined, text: `${event.kind} of an earlier call` };
    const { call, from, to } = request;
    const send = (peer: number, other: number, text: string, isReceived: boolean): Row => {
      lastSent.set(call, position);
      const isLost = !isReceived && answers.has(call);
      const remark = isReceived || isLost ? "" : " (not received)";
      const lostTo = isLost ? other : undefined;
      return { event, request, peer, lostTo, text: `${isLost ? "LOST " : ""}to ${other}: ${text}${remark}` };
    };
    const receive = (peer: number, other: number, text: string): Row => {
      return { event, request, peer, sentIn: lastSent.get(call), text: `from ${other}: ${text}` };
    };
    if (event.kind === "request") return send(from, to, describeRequest(event), arrived.has(call));
    if (event.kind === "arrival") return receive(to, from, describeRequest(request));
    if (event.kind === "reply") return send(to, from, describeReply(event.reply), answers.get(call) !== undefined);
    if (event.reply !== undefined) return receive(from, to, describeReply(event.reply));
    return { event, request, peer: from, text: `no reply from ${to} to the call at ${seconds(request.at)}` };
  });
}

/** Formats virtual milliseconds. */
export function seconds(at: number): string {
  return (at / 1_000).toFixed(3);
}

function describe(event: Exclude<LabEvent, { call: number }>): string {
  switch (event.kind) {
    case "start":
      return `start(${inspectShort(event.command)}) is ${entry(event.index, event.term)}`;
    case "save":
      return `saves ${event.stateBytes} B${event.snapshotBytes === undefined ? "" : `, snapshot ${event.snapshotBytes} B`}`;
    case "apply":
      return event.isSnapshot
        ? `applies snapshot to ${event.index}`
        : `applies ${event.index}: ${inspectShort(event.command)}`;
    case "state":
      return `${event.isLeader ? "LEADER" : event.role}, t${event.term}`;
    case "log":
      return `> ${event.text}`;
    case "service":
      return event.text;
    case "note":
      return `-- ${event.text}`;
  }
}

function describeRequest({ args }: RequestEvent): string {
  if ("lastLogIndex" in args) return `requestVote t${args.term} last ${entry(args.lastLogIndex, args.lastLogTerm)}`;
  if ("lastIncludedIndex" in args) {
    return `installSnapshot t${args.term} last ${entry(args.lastIncludedIndex, args.lastIncludedTerm)}`;
  }
  const { term, prevLogIndex, prevLogTerm, entries, leaderCommit } = args;
  const shown = entries.length > 3 ? [entries[0], undefined, entries.at(-1)] : entries;
  const list = shown.map((one) => (one === undefined ? ".." : entry(one.index, one.term))).join(" ");
  return `appendEntries t${term} prev ${entry(prevLogIndex, prevLogTerm)} [${list}] commit ${leaderCommit}`;
}

function describeReply(reply: { readonly term: number }): string {
  const { term, voteGranted, success, ...hints }: Readonly<Record<string, unknown>> = reply;
  if (voteGranted !== undefined) return `vote ${voteGranted ? "granted" : "refused"} t${term}`;
  if (success === undefined) return `snapshot reply t${term}`;
  return `${success ? "success" : "rejected"} t${term}${Object.keys(hints).length > 0 ? ` ${inspectShort(hints)}` : ""}`;
}

/** Formats the index and the term of an entry. */
export function entry(index: number, term: number): string {
  return `${index}/t${term}`;
}
