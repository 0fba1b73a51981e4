import type { ChannelReply, ChannelRequest } from "../../../../cluster/client/protocol.ts";
import { decodeResults } from "../../../../machine/codec/codec.ts";
import { parseBatch } from "../../../../raft/entry.ts";
import type { Commits } from "./commits.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** A command or a query that a process has accepted and not yet answered. */
interface Call {
  readonly process: Subject;
  /** The batch that the command came in; undefined for a query. A leader stamps index and term into these bytes. */
  readonly packed: Uint8Array | undefined;
  /** The position of the command in the batch. */
  readonly at: number;
}

/** The position of a command in a log. */
interface Place {
  readonly index: number;
  readonly term: number;
}

/**
 * Checks the replies to clients. A result belongs to the client's own command, which is committed where the reply says.
 * A command that was rejected as not applied is never committed. A live process answers every call.
 */
export class Calls {
  readonly #commits: Pick<Commits, "termOf">;
  readonly #open = new Map<string, Call>();
  /** The commands that were refused as not applied, though a leader had appended them. */
  readonly #refused: (Place & { readonly by: string })[] = [];

  constructor(commits: Pick<Commits, "termOf">) {
    this.#commits = commits;
  }

  /** Called when a process accepts a client's request. A client never reuses a call number. */
  takes(process: Subject, client: number, request: ChannelRequest): void {
    if (!("packed" in request)) return;
    const packed = request.kind === "propose" ? request.packed : undefined;
    for (let at = 0; at < request.count; at++) {
      this.#open.set(`${client} ${request.firstId + at}`, { process, packed, at });
    }
  }

  /** A process is about to reply. The checker has already seen what it has committed. */
  replies(client: number, reply: ChannelReply): void {
    switch (reply.kind) {
      case "answers":
        for (const at of decodeResults(reply.answers).keys()) this.#take(client, reply.firstId + at);
        break;
      case "results":
        for (let at = 0; at < reply.count; at++) {
          this.#checkResult(this.#take(client, reply.firstId + at), { index: reply.index + at, term: reply.term });
        }
        break;
      case "refused":
        for (let at = 0; at < reply.count; at++) {
          const call = this.#take(client, reply.firstId + at);
          if (reply.error.outcome === "not-applied") this.#addRefused(call, reply.error.code);
        }
        break;
    }
  }

  #take(client: number, id: number): Call | undefined {
    const key = `${client} ${id}`;
    const call = this.#open.get(key);
    this.#open.delete(key);
    return call;
  }

  #checkResult(call: Call | undefined, { index, term }: Place): void {
    if (call === undefined) return;
    const place = placeOf(call);
    expectThat(place?.index === index && place.term === term, "replies are true", () => {
      return `${nameOf(call.process)} reports a result at entry ${index} of term ${term}; the command is ${describe(place)}`;
    });
    const committed = this.#commits.termOf(index);
    expectThat(committed === term, "replies are true", () => {
      return `${nameOf(call.process)} reports a result at entry ${index} of term ${term}; the committed entry has term ${committed}`;
    });
  }

  #addRefused(call: Call | undefined, code: string): void {
    const place = call === undefined ? undefined : placeOf(call);
    if (call === undefined || place === undefined) return;
    this.#refused.push({ ...place, by: `${nameOf(call.process)}, with ${code},` });
    this.checkRefused();
  }

  /** Checks that no refused command is committed. Must be called again later, since it could still be committed. */
  checkRefused(): void {
    for (const { index, term, by } of this.#refused) {
      expectThat(this.#commits.termOf(index) !== term, "replies are true", () => {
        return `${by} reports a command as not applied, but it is committed as entry ${index} of term ${term}`;
      });
    }
  }

  /**
   * Whether these processes have answered every call that they accepted. Commands that may still be committed are
   * exempt: those after the last applied entry, unless their term is older.
   */
  areAnswered(living: ReadonlySet<Subject>): boolean {
    for (const [key, call] of this.#open) {
      if (!living.has(call.process)) this.#open.delete(key);
      else if (!this.#mayCommit(call)) return false;
    }
    return true;
  }

  #mayCommit(call: Call): boolean {
    const place = placeOf(call);
    const { lastApplied } = call.process;
    return place !== undefined && place.index > lastApplied && place.term >= (this.#commits.termOf(lastApplied) ?? 0);
  }
}

/** Where a command was appended; undefined for a query, and for a command that was not appended. */
function placeOf({ packed, at }: Call): Place | undefined {
  if (packed === undefined) return undefined;
  const { firstIndex, term } = parseBatch(packed);
  return term === 0 ? undefined : { index: firstIndex + at, term };
}

function describe(place: Place | undefined): string {
  return place === undefined ? "in no log" : `entry ${place.index} of term ${place.term}`;
}
