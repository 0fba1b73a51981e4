import { expect } from "vitest";
import type { Connection } from "./connection.ts";
import type { Dice } from "./dice.ts";
import { type Answer, isComparedEvent, MALFORMED, normalized, WITHHELD } from "./differences.ts";
import { Generator, MARKER, type Request } from "./generator.ts";
import { type Transcript, Watching } from "./watching.ts";
import { decodeResponse, describe, encodeMalformed, encodeRequest } from "./wire.ts";

const ANY_KEY = encodeRequest("KV/Range", { key: "a", count_only: true });

/** Makes a call with one request and at most one response. */
export async function call(connection: Connection, method: string, request: Uint8Array): Promise<Answer> {
  const { code, text, pieces } = await connection.unary(method, request);
  return code === 0 ? { code, text, response: decodeResponse(method, pieces) } : { code, text };
}

/** A linearizable read. After it the member has applied all writes, so that its serializable reads are up to date too. */
export function catchUp(connection: Connection): Promise<Answer> {
  return call(connection, "KV/Range", ANY_KEY);
}

/** Sends the same requests to etcd and to one of our members, and asserts that the answers are equal. */
export class Comparison {
  readonly #dice: Dice;
  readonly #generator: Generator;
  readonly #etcd: Connection;
  #compactedRevision = 0;

  constructor(dice: Dice, etcd: Connection) {
    this.#dice = dice;
    this.#generator = new Generator(dice);
    this.#etcd = etcd;
  }

  async request(ours: Connection): Promise<void> {
    const request = this.#generator.request();
    const { method, fields } = request;
    const withheld = WITHHELD.find(({ applies }) => applies(request, this.#compactedRevision));
    if (withheld?.refusal !== undefined) {
      const { code } = await call(ours, method, encodeRequest(method, fields));
      expect(code, `${describe(request)}: ${withheld.reason}`).toEqual(withheld.refusal);
    }
    if (withheld !== undefined) return;
    if (this.#dice.percent(5)) await this.#malformed(ours, request);
    else await this.#compare(ours, request);
  }

  async largeRequests(ours: Connection): Promise<void> {
    for (const request of this.#generator.largeRequests()) await this.#compare(ours, request);
  }

  /** Compares several watchers on one stream. */
  async watchers(ours: Connection): Promise<void> {
    const method = "Watch/Watch";
    const requests = Array.from({ length: 8 }, () => this.#generator.watch()).filter(
      (fields) => !WITHHELD.some(({ applies }) => applies({ method, fields }, this.#compactedRevision)),
    );
    const encoded = requests.map((fields) => encodeRequest(method, fields, this.#dice));
    const first = await this.#mark(ours);
    const streams = [ours, this.#etcd].map((connection) => new Watching(connection, encoded, first));
    await Promise.all(streams.map((stream) => stream.marked(first)));
    // Watchers that have caught up get the second put as it happens. The third is queued after it.
    const second = await this.#mark(ours);
    const third = await this.#mark(ours);
    await Promise.all(streams.map((stream) => stream.marked(third)));
    const [actual = [], expected = []] = await Promise.all(streams.map((stream) => stream.finish(second)));
    for (const [at, request] of requests.entries()) {
      expect(this.#compared(actual[at]), describe(request)).toEqual(this.#compared(expected[at]));
    }
  }

  #compared(transcript: Transcript | undefined) {
    const events = transcript?.events.filter((event) => isComparedEvent(event, this.#compactedRevision));
    return { ...transcript, events };
  }

  async #mark(ours: Connection): Promise<number> {
    await this.#compare(ours, { method: "KV/Put", fields: { key: MARKER } });
    return this.#generator.revision;
  }

  async #malformed(ours: Connection, { method, fields }: Request): Promise<void> {
    const bytes = encodeMalformed(method, fields, this.#dice);
    const [actual, expected] = await Promise.all([call(ours, method, bytes), call(this.#etcd, method, bytes)]);
    const label = `malformed ${method} ${describe(fields)}, ending in ${bytes.subarray(-100).toString("hex")}`;
    expect(normalized(actual, MALFORMED), label).toEqual(normalized(expected, MALFORMED));
  }

  async #compare(ours: Connection, request: Request): Promise<void> {
    const { method, fields } = request;
    const bytes = encodeRequest(method, fields, this.#dice);
    if (mayBeStale(request)) await catchUp(ours);
    const [actual, expected] = await Promise.all([call(ours, method, bytes), call(this.#etcd, method, bytes)]);
    const revision = Number(expected.response?.header?.revision ?? 0);
    this.#generator.revision = Math.max(this.#generator.revision, revision);
    if (method === "KV/Compact" && expected.code === 0) this.#compactedRevision = Number(fields["revision"]);
    expect(normalized(actual, method), describe(request)).toEqual(normalized(expected, method));
  }
}

/** Whether a member may answer from its own state, as in etcd. */
function mayBeStale({ method, fields }: Request): boolean {
  if (method === "KV/Range") return fields["serializable"] !== undefined;
  return method === "KV/Txn" || method.startsWith("Lease/");
}
