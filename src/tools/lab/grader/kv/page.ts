import { type DiagramRow, diagramHtml, type LogChange } from "../../../page/diagram.ts";
import { type DrawnRun, failureRow, problemOf, withinLimit } from "../page.ts";
import { revealedRoles } from "../revealed-roles.ts";
import { seconds } from "../rows.ts";
import { type ServiceRow, serviceRowsOf } from "./rows.ts";

/** Further clerks share a column. */
const MAX_CLERKS = 4;

/** Renders a service's run as a diagram with columns for the servers and the clerks. The operations of a failure stand out. */
export function servicePageOf({ title, events, failure, command, ...run }: DrawnRun): Promise<string> {
  const involved = failure?.operations ?? [];
  const described = serviceRowsOf(withinLimit(events), involved);
  // The runs of a search differ in their number of servers.
  const servers = described.reduce((count, { server = -1 }) => Math.max(count, server + 1), 0) || run.peers;
  const isInvolved = ({ operations }: ServiceRow) => operations.some((number) => involved.includes(number));
  const clerks = [...new Set([...described.filter(isInvolved), ...described].flatMap(({ clerk }) => clerk ?? []))];
  const named = clerks.slice(0, MAX_CLERKS).sort((one, other) => one - other);
  const columnOf = (clerk: number) => servers + (named.includes(clerk) ? named.indexOf(clerk) : named.length);
  const roles = revealedRoles(described.map(({ event, server, text }) => ({ event, peer: server, text })));
  const changes = logChanges(described);

  const rows = described.map((row, position): DiagramRow => {
    const { event, server, clerk, text, sentIn, isLost } = row;
    const other = event.kind !== "service" ? undefined : clerk === undefined ? columnOf(event.clerk) : event.peer;
    return {
      time: seconds(event.at),
      peer: clerk === undefined ? server : columnOf(clerk),
      kind: `${event.kind === "service" ? event.step : event.kind}${isInvolved(row) ? " involved" : ""}`,
      text: clerk === undefined || named.includes(clerk) ? text : `clerk ${clerk}: ${text}`,
      sentIn,
      lostTo: isLost ? other : undefined,
      changes: changes[position],
      state: roles[position],
      applied: event.kind === "apply" ? event.index : undefined,
    };
  });
  if (failure !== undefined) rows.push(failureRow(failure, events));
  const peers = [
    ...Array.from({ length: servers }, (_, server) => `server ${server}`),
    ...named.map((clerk) => `clerk ${clerk}`),
    ...(clerks.length > named.length ? ["others"] : []),
  ];
  return diagramHtml({ title, peers, logs: servers, rows, problem: problemOf(failure), command });
}

/** A server's log shows in what it starts and applies. */
function logChanges(rows: readonly ServiceRow[]): LogChange[][] {
  const terms = new Map<string, number>();
  return rows.map(({ event }): LogChange[] => {
    if (event.kind !== "start" && event.kind !== "apply") return [];
    const { peer, index } = event;
    const key = `${index} ${JSON.stringify(event.command)}`;
    if (event.kind === "start") terms.set(key, event.term);
    const term = terms.get(key);
    if (term === undefined) return [];
    return event.kind === "start"
      ? [
          [peer, index],
          [peer, index, term],
        ]
      : [[peer, index, term]];
  });
}
