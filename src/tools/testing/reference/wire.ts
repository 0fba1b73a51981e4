import { Forbidden } from "./rules.ts";
import type { Message, Outgoing } from "./trace.ts";

/** The messages that an incarnation has sent. */
interface Sent {
  /** The keys of all messages that were sent. */
  readonly keys: Set<string>;
  /** The keys of messages that are sent when the save in flight is durable. */
  pending: string[];
  /** Whether the end of the record is missing, and so perhaps some messages. */
  isCut: boolean;
}

/** A message that was received. */
interface Received {
  /** The incarnation that sent it. */
  readonly sender: string;
  readonly key: string;
  /** A description of the message. */
  readonly what: string;
  /** The step in which it was received. */
  readonly place: RecordLocation;
}

export interface RecordLocation {
  readonly peer: string;
  readonly incarnation: number;
  /** The number of the step in this incarnation, from 0. Undefined for the incarnation as a whole. */
  readonly step: number | undefined;
}

/** All messages between all incarnations. As in the specification, a sent message may be received at any later time. */
export class Wire {
  readonly #sent = new Map<string, Sent>();
  readonly #received: Received[] = [];

  /** An incarnation starts. The same number may start again, if a user of the algorithm does not count incarnations. */
  begin(peer: string, incarnation: number, isCut: boolean): void {
    const key = incarnationKey(peer, incarnation);
    const known = this.#sent.get(key);
    this.#sent.set(key, { keys: known?.keys ?? new Set(), pending: [], isCut: isCut || known?.isCut === true });
  }

  /** An incarnation sends messages. @param waits whether they wait for the save in flight. */
  send(peer: string, incarnation: number, outgoing: readonly Outgoing[], waits: boolean): void {
    const sent = this.#sent.get(incarnationKey(peer, incarnation));
    if (sent === undefined) return;
    for (const { to, message } of outgoing) {
      const key = messageKey(to, message);
      if (waits) sent.pending.push(key);
      else sent.keys.add(key);
    }
  }

  /** The save in flight is durable, so the messages that waited for it are sent. */
  saved(peer: string, incarnation: number): void {
    const sent = this.#sent.get(incarnationKey(peer, incarnation));
    for (const key of sent?.pending.splice(0) ?? []) sent?.keys.add(key);
  }

  receive(from: string, incarnation: number, message: Message, place: RecordLocation): void {
    const what = `${message.type} of term ${message.term} from ${from}`;
    this.#received.push({
      sender: incarnationKey(from, incarnation),
      key: messageKey(place.peer, message),
      what,
      place,
    });
  }

  /**
   * Checks that every received message was sent. Those from incarnations without a complete record are trusted.
   * @param blame called with the place of a message that was not sent.
   */
  check(blame: (place: RecordLocation) => void): void {
    for (const { sender, key, what, place } of this.#received) {
      const sent = this.#sent.get(sender);
      if (sent === undefined || sent.isCut || sent.keys.has(key)) continue;
      blame(place);
      const early = sent.pending.includes(key)
        ? ", but the save that it waited for was never durable"
        : ", which never sent it";
      throw new Forbidden("sent", `${what}, incarnation ${sender.slice(sender.lastIndexOf(" ") + 1)}${early}`);
    }
  }
}

function incarnationKey(peer: string, incarnation: number): string {
  return `${peer} ${incarnation}`;
}

/** A key that is equal exactly for equal messages to the same peer. */
function messageKey(to: string, message: Message): string {
  if (message.type !== "AppendEntries") return `${to} ${JSON.stringify(sorted({ ...message }))}`;
  const { batches, ...rest } = message;
  const entries = batches.map(({ firstIndex, term, digests }) => `${firstIndex} ${term} ${digests.join()}`);
  return `${to} ${JSON.stringify(sorted(rest))} ${entries.join(";")}`;
}

function sorted(message: Readonly<Record<string, unknown>>): unknown[] {
  return Object.entries(message)
    .filter(([, value]) => value !== undefined)
    .sort(([one], [other]) => (one < other ? -1 : 1));
}
