import type { LabEvent } from "../events.ts";
import { entry, rowsOf, seconds } from "../rows.ts";

/** An event of a service's run in words: a line of the timeline, and a row of the page. */
export interface ServiceRow {
  readonly event: LabEvent;
  /** The column is a server's or a clerk's, or neither for a step of the test. */
  readonly server?: number | undefined;
  readonly clerk?: number | undefined;
  readonly text: string;
  /** The numbers of the operations that it belongs to. */
  readonly operations: readonly number[];
  /** If a message is received here: the position of the row that sent it. */
  readonly sentIn?: number | undefined;
  /** Whether a message is sent here and lost. */
  readonly isLost?: boolean;
}

/**
 * Describes the events that a service can see, which leaves out Raft's messages and saves. A command belongs to the operation
 * in whose handler it was started, and to those of `involved` whose values it contains.
 */
export function serviceRowsOf(all: readonly LabEvent[], involved: readonly number[] = []): ServiceRow[] {
  const events = all.filter((event) => !("call" in event) && event.kind !== "save");
  const calls = events.filter((event) => event.kind === "service");
  const arrived = new Set(calls.filter(({ step }) => step === "arrival").map(({ exchange }) => exchange));
  const answers = new Map(calls.filter(({ step }) => step === "answer").map(({ exchange, text }) => [exchange, text]));
  const sent = new Map<number | undefined, { position: number; at: number }>();
  const values = new Map<number, string>();
  const owners = new Map<string, readonly number[]>();
  let arrival: (typeof calls)[number] | undefined;

  return events.map((event, position): ServiceRow => {
    if (event.kind === "start" || (event.kind === "apply" && !event.isSnapshot)) {
      const json = JSON.stringify(event.command);
      const key = `${event.index} ${json}`;
      if (event.kind === "apply")
        return {
          event,
          server: event.peer,
          text: `applies ${event.index}: ${json}`,
          operations: owners.get(key) ?? [],
        };
      const operations = [...values].filter(([, value]) => json.includes(value)).map(([number]) => number);
      if (arrival?.at === event.at && arrival.peer === event.peer && arrival.operation !== undefined)
        operations.push(arrival.operation);
      owners.set(key, operations);
      return { event, server: event.peer, text: `start() is ${entry(event.index, event.term)}: ${json}`, operations };
    }
    if (event.kind !== "service") {
      const [row] = rowsOf([event]);
      return { event, server: row?.peer, text: row?.text ?? "", operations: [] };
    }
    const { step, clerk, operation, peer: server, exchange, text, value, at } = event;
    const operations = operation === undefined ? [] : [operation];
    if (value && operation !== undefined && involved.includes(operation)) values.set(operation, value);
    const from = sent.get(exchange);
    if (step === "request" || step === "reply") sent.set(exchange, { position, at });
    if (step === "request") {
      const isLost = answers.has(exchange) && !arrived.has(exchange);
      return { event, clerk, operations, isLost, text: `${isLost ? "LOST " : ""}to ${server}: ${text}` };
    }
    if (step === "arrival") {
      arrival = event;
      const remark = from !== undefined && at - from.at > 50 ? ` (sent at ${seconds(from.at)})` : "";
      return { event, server, operations, sentIn: from?.position, text: `from clerk ${clerk}${remark}: ${text}` };
    }
    if (step === "reply") {
      const isLost = answers.get(exchange) === "";
      return { event, server, operations, isLost, text: `${isLost ? "LOST " : ""}to clerk ${clerk}: ${text}` };
    }
    if (step !== "answer") return { event, clerk, operations, text: step === "log" ? `> ${text}` : text };
    if (text === "") return { event, clerk, operations, text: `no reply from ${server}` };
    return { event, clerk, operations, sentIn: from?.position, text: `from ${server}: ${text}` };
  });
}
