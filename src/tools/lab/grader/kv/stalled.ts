import { counted } from "../../../../base/quantities.ts";
import { seconds } from "../rows.ts";
import type { Sandbox } from "../sandbox.ts";
import type { Operation } from "./operation.ts";

/** A clerk that has waited this long for a handler is blocked by it. */
const BLOCKED_MS = 3_000;

/** A request that has reached a server. The positions are those of events. */
interface Handled {
  readonly server: number;
  readonly arrival: number;
  /** How long the handler took, or has taken so far. */
  ms: number;
  reply?: { readonly position: number; readonly text: string };
  /** Whether the clerk has got the reply, or has learnt that the call failed. */
  isAnswered?: boolean;
}

/** The requests of an operation that have reached a server, in the order of their arrival. */
export function handledOf({ events, now }: Sandbox, { number }: Operation): Handled[] {
  const handled = new Map<number | undefined, Handled>();
  for (const [position, event] of events.entries()) {
    if (event.kind !== "service" || event.operation !== number) continue;
    const { step, exchange, peer: server = 0, at, text } = event;
    if (step === "arrival") handled.set(exchange, { server, arrival: position, ms: now - at });
    const call = handled.get(exchange);
    if (call === undefined || step === "arrival") continue;
    if (call.reply === undefined && !call.isAnswered) call.ms -= now - at;
    if (step === "reply") call.reply = { position, text };
    else call.isAnswered = true;
  }
  return [...handled.values()];
}

/** Says what became of the calls of an operation that has not ended. `server` is the one to look at. */
export function explainCalls(sandbox: Sandbox, operation: Operation): { lines: string[]; server?: number | undefined } {
  const { calls, reply } = operation;
  if (calls === 0) return { lines: ["The clerk has made no call for it."] };
  const made = `The clerk has made ${counted(calls, "call")} for it`;
  const handled = handledOf(sandbox, operation);
  const { events, now } = sandbox;
  // A handler that has once returned after as long has a timeout, and a clerk that goes on calling is not blocked.
  const waiting = handled.find((one) => one.reply === undefined && !one.isAnswered);
  const quietMs = now - (events[handled.at(-1)?.arrival ?? 0]?.at ?? 0);
  if (waiting && quietMs >= BLOCKED_MS && handled.every((one) => one.reply === undefined || one.ms < waiting.ms)) {
    const blocked = `Server ${waiting.server}'s handle() has not returned after ${seconds(waiting.ms)} seconds.`;
    const advice = "A handler needs a timeout well below that, or must watch the term in getState().";
    return { lines: [`${made}.`, `${blocked} ${deedsOf(sandbox, waiting)}`, advice], server: waiting.server };
  }
  const elected = events.findLast((one) => one.kind === "state" && one.isLeader && sandbox.stateOf(one.peer).isLeader);
  const server = elected?.kind === "state" ? elected.peer : undefined;
  const since = elected === undefined ? 0 : events.lastIndexOf(elected);
  const led = handled.filter((one) => one.server === server && one.arrival > since);
  const last = led.findLast((one) => one.reply !== undefined) ?? led[0];
  if (last === undefined) {
    const missed = server === undefined ? "no server leads" : `none has reached server ${server} since it leads`;
    const replied = reply && `The last reply was ${reply.text.slice(0, 200)} from server ${reply.server}.`;
    return { lines: [`${made}, and ${missed}.`, replied ?? "It got no reply."] };
  }
  const did = last.reply === undefined ? "has not replied to one" : `last replied ${last.reply.text.slice(0, 200)}`;
  const lines = [`${made}. The leader, server ${server}, got ${led.length} of them.`];
  return { lines: [...lines, `It ${did} after ${Math.round(last.ms)} ms. ${deedsOf(sandbox, last)}`], server };
}

/** What a server started and applied while it handled a request. */
function deedsOf({ events }: Sandbox, { server, arrival, reply }: Handled): string {
  const own = events.slice(arrival, reply?.position).filter((one) => "peer" in one && one.peer === server);
  const start = own.find((one) => one.kind === "start");
  if (start === undefined) return "Meanwhile it started no command.";
  const started = `Meanwhile it started index ${start.index}`;
  const applied = own.filter((one) => one.kind === "apply").find(({ index }) => index >= start.index);
  if (applied === undefined) return `${started}, which was not applied.`;
  const what = applied.isSnapshot ? "a snapshot that covers it" : JSON.stringify(applied.command).slice(0, 200);
  return `${started}, and apply() got ${what} after ${Math.round(applied.at - start.at)} ms.`;
}
