import type { LogChange } from "../../page/diagram.ts";
import type { RequestEvent, Row } from "./rows.ts";

type Position = { readonly index: number; readonly term: number };

/**
 * For each row, what it reveals about the peers' logs, which the tester cannot read. A peer has the entries that it
 * accepts in `start`, those that it names in a request, and those that it acknowledges.
 */
export function revealedLogs(rows: readonly Row[]): LogChange[][] {
  const logs = new Map<number, number[]>();
  return rows.map(({ event, request, peer }) => {
    if (peer === undefined) return [];
    const changes: LogChange[] = [];
    const terms = logs.getOrInsert(peer, []);
    const removeFrom = (index: number) => {
      if (index >= terms.length) return;
      terms.length = index;
      changes.push([peer, index]);
    };
    const holds = ({ index, term }: Position) => {
      if (!isIndex(index) || index === 0 || terms[index] === term) return;
      if (terms[index] !== undefined) removeFrom(index);
      terms[index] = term;
      changes.push([peer, index, term]);
    };
    const endsWith = (last: Position) => {
      holds(last);
      if (isIndex(last.index)) removeFrom(last.index + 1);
    };

    if (event.kind === "start") endsWith(event);
    if (event.kind === "request") namedBy(event).forEach("lastLogIndex" in event.args ? endsWith : holds);
    if (event.kind === "reply" && request !== undefined) {
      const isAccepted = "success" in event.reply ? event.reply.success : request.method === "installSnapshot";
      if (isAccepted && event.reply.term <= request.args.term) namedBy(request).forEach(holds);
    }
    return changes;
  });
}

/** The entries that a request says its sender has. */
function namedBy({ args }: RequestEvent): readonly Position[] {
  if ("lastLogIndex" in args) return [{ index: args.lastLogIndex, term: args.lastLogTerm }];
  if ("lastIncludedIndex" in args) return [{ index: args.lastIncludedIndex, term: args.lastIncludedTerm }];
  return [{ index: args.prevLogIndex, term: args.prevLogTerm }, ...args.entries];
}

/** Whether an index can be drawn. A wrong solution may send any number, and no test has a million entries. */
export function isIndex(index: number): boolean {
  return Number.isInteger(index) && index >= 0 && index < 1e6;
}
