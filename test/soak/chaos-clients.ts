import type { RaftError } from "../../src/base/errors/errors.ts";
import type { Random } from "../../src/base/random.ts";
import type { Engine } from "../../src/cluster/client/engine.ts";
import type { CompareAndSwapResult, KeyValueEntry, KvClient, KvReadOptions, SetResult } from "../../src/kv.ts";
import type { History, KeyValueInput } from "../../src/tools/testing/index.ts";
import { sleep, until } from "./load.ts";

const SESSIONS = 20;
const PLAIN = 5;
const KEYS = 50;
/** The keys below these numbers hold counters, and get deadlines. */
const [COUNTERS, EXPIRING] = [10, 20];
/** Keys expire before their next call, or survive many. */
const MAX_TTL_MS = 300;
const MAX_PAUSE_MS = 40;
/** The shortest and the longest time-out of a call. With short ones, some clients give up while there is no leader. */
const TIMEOUT_MS = [200, 3_000] as const;
/** The ways to read a value. All of them must be linearizable. The first may be answered from the cache. */
const READS: readonly Pick<KvReadOptions, "consistency">[] = [
  { consistency: "linearizable" },
  { consistency: "lease" },
];

/** The errors that calls may have while there are faults. */
const EXPECTED: ReadonlySet<string> = new Set([
  "ERR_UNKNOWN_OUTCOME",
  "ERR_NOT_LEADER",
  "ERR_TIMEOUT",
  "ERR_SUPERSEDED",
  "ERR_PEER_DOWN",
] satisfies RaftError["code"][]);

type Calls = History<KeyValueInput, unknown>;

export type Perform = (input: KeyValueInput, timeoutMs: number, read: (typeof READS)[number]) => Promise<unknown>;

interface Client {
  readonly name: string;
  readonly perform: Perform;
  /** The last value that the client knows of each key. */
  readonly seen: Map<string, unknown>;
  /** The last version that the client knows of each key. */
  readonly versions: Map<string, number>;
}

/** Clients with and without sessions that record their calls in a history. */
export class ChaosClients {
  /** The names of the clients that faults may cut off. The others always reach all peers. */
  readonly disturbed: readonly string[];
  /** How many calls ended with each error. */
  readonly errors = new Map<string, number>();
  readonly #clients: readonly Client[];
  readonly #random: Random;
  readonly #maxPauseMs: number;
  #written = 0;

  /**
   * @param connect gives a client its way to make calls. `isPlain` says that it has no session.
   * @param maxPauseMs the longest time that a client waits after an answer.
   */
  constructor(random: Random, connect: (name: string, isPlain: boolean) => Perform, maxPauseMs = MAX_PAUSE_MS) {
    this.#random = random;
    this.#maxPauseMs = maxPauseMs;
    this.#clients = Array.from({ length: SESSIONS + PLAIN }, (_, at) => {
      const isPlain = at >= SESSIONS;
      const name = `${isPlain ? "plain" : "session"}-${at}`;
      return { name, perform: connect(name, isPlain), seen: new Map(), versions: new Map() };
    });
    this.disturbed = this.#clients.filter((_, at) => at % 2 === 0).map(({ name }) => name);
  }

  /** Starts all clients, on keys that begin with `prefix`. `stop` ends them, and resolves when all calls have ended. */
  run(history: Calls, prefix: string): { stop(): Promise<void> } {
    let isStopping = false;
    let running = this.#clients.length;
    const live = async (client: Client) => {
      try {
        while (!isStopping) {
          await this.#call(history, client, this.#draw(client, prefix));
          await sleep(this.#random() * this.#maxPauseMs);
        }
      } finally {
        running--;
      }
    };
    const all = Promise.all(this.#clients.map(live));
    all.catch(() => {});
    return {
      async stop() {
        isStopping = true;
        await until("all calls are settled", () => running === 0);
        await all;
      },
    };
  }

  /** Reads every key once, after the faults have ended. @throws Error when a key cannot be read. */
  async readAll(history: Calls, prefix: string): Promise<void> {
    const [client] = this.#clients;
    for (let key = 0; client !== undefined && key < KEYS; key++) {
      const input = { op: "get", key: `${prefix}${key}` } as const;
      await history.record(client.name, input, () => client.perform(input, 60_000, {}));
    }
  }

  #draw(client: Client, prefix: string): KeyValueInput {
    const number = Math.floor(this.#random() * KEYS);
    const key = `${prefix}${number}`;
    const input = number < COUNTERS ? this.#drawOnCounter(key) : this.#drawOnText(client, key);
    if (number >= EXPIRING || input.op === "get" || input.op === "entry" || input.op === "delete") return input;
    const ttlMs = this.#random() < 0.5 ? 1 + Math.floor(this.#random() * MAX_TTL_MS) : undefined;
    if (this.#random() < 0.15) return { op: "expire", key, ttlMs: ttlMs ?? null };
    return ttlMs === undefined ? input : { ...input, ttlMs };
  }

  #drawOnCounter(key: string): KeyValueInput {
    const kind = this.#random();
    if (kind < 0.25) return { op: "get", key };
    if (kind < 0.5) return { op: "entry", key };
    return kind < 0.95 ? { op: "increment", key, by: 1 } : { op: "delete", key };
  }

  /**
   * All values are different, so that each read shows which write it has seen. Some calls replace
   * the texts, which would otherwise grow long.
   */
  #drawOnText({ seen, versions }: Client, key: string): KeyValueInput {
    const kind = this.#random();
    if (kind < 0.2) return { op: "get", key };
    if (kind < 0.4) return { op: "entry", key };
    const value = `${(++this.#written).toString(36)} `;
    if (kind < 0.6) return { op: "append", key, value };
    if (kind < 0.7) return { op: "put", key, value };
    if (kind < 0.82) return { op: "set", key, value, version: versions.get(key) ?? 0 };
    if (kind < 0.95) return { op: "cas", key, expected: seen.get(key), value };
    return { op: "delete", key };
  }

  async #call(history: Calls, client: Client, input: KeyValueInput): Promise<void> {
    const [min, max] = TIMEOUT_MS;
    const timeoutMs = min + this.#random() * (max - min);
    const read = READS[Math.floor(this.#random() * READS.length)] ?? {};
    try {
      const perform = async () => asRecorded(input, await client.perform(input, timeoutMs, read));
      const output = await history.record(client.name, input, perform);
      client.seen.set(input.key, valueAfter(input, output));
      const version = versionAfter(input, output);
      if (version === undefined) client.versions.delete(input.key);
      else client.versions.set(input.key, version);
    } catch (error) {
      if (!isRaftError(error) || !EXPECTED.has(error.code)) throw error;
      this.errors.set(error.code, (this.errors.get(error.code) ?? 0) + 1);
    }
  }
}

/** Also recognizes errors of the built package, which has a class of its own. */
function isRaftError(error: unknown): error is RaftError {
  return error instanceof Error && error.name === "RaftError";
}

/** The model checks that an entry has no deadline only if its `expiresAt` is null. */
function asRecorded({ op }: KeyValueInput, output: unknown): unknown {
  return op === "entry" && output ? { expiresAt: null, ...output } : output;
}

/** The value at the key after a call. Unknown after an `append`, which returns only a length. */
function valueAfter(input: KeyValueInput, output: unknown): unknown {
  switch (input.op) {
    case "get":
      return output;
    case "entry":
      return (output as KeyValueEntry | undefined)?.value;
    case "put":
      return input.value;
    case "set":
      return (output as SetResult).ok ? input.value : undefined;
    case "cas": {
      const { swapped, value } = output as CompareAndSwapResult;
      return swapped ? input.value : value;
    }
    default:
      return undefined;
  }
}

function versionAfter({ op }: KeyValueInput, output: unknown): number | undefined {
  if (op === "entry") return (output as KeyValueEntry | undefined)?.version ?? 0;
  return op === "set" ? (output as SetResult).version : undefined;
}

/** Sends calls in a session. */
export function inSession(client: KvClient): Perform {
  return async (input, timeoutMs, read) => {
    const { key } = input;
    switch (input.op) {
      case "get":
        return (await client.get(key, { ...read, timeoutMs }))?.value;
      case "entry":
        return client.get(key, { ...read, timeoutMs });
      case "put":
        return client.put(key, input.value, { ttlMs: input.ttlMs, timeoutMs });
      case "set":
        return client.put(key, input.value, { version: input.version ?? 0, ttlMs: input.ttlMs, timeoutMs });
      case "append":
        return client.append(key, input.value, { ttlMs: input.ttlMs, timeoutMs });
      case "delete":
        return client.delete(key, { timeoutMs });
      case "cas":
        return client.cas(key, input.expected, input.value, { ttlMs: input.ttlMs, timeoutMs });
      case "increment":
        return client.increment(key, input.by, { ttlMs: input.ttlMs, timeoutMs });
      case "expire":
        return client.expire(key, input.ttlMs, { timeoutMs });
    }
  };
}

/** Sends calls without a session. Half of the reads go to a given peer, if these can be asked. That is mostly a follower. */
export function plainly(engine: Engine, client: string, random: Random): Perform {
  const peers = engine.peers.filter(isAskable);
  return async (input, timeoutMs, read) => {
    if (input.op === "get" || input.op === "entry") {
      const asked: Pick<Engine, "query"> = peers[Math.floor(random() * 2 * peers.length)] ?? engine;
      return asked.query(input, { ...read, client, timeoutMs });
    }
    return (await engine.propose(input, { client, timeoutMs })).result;
  };
}

function isAskable<Peer extends object>(peer: Peer): peer is Peer & Pick<Engine, "query"> {
  return "query" in peer;
}
