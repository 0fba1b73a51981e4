import { performance } from "node:perf_hooks";
import type { Supervisor } from "../../src/actors/app/supervisor.ts";
import { RaftError } from "../../src/base/errors/errors.ts";

/** Long enough for a busy machine. */
const PATIENT = { timeoutMs: 60_000 };
const LOCAL = { consistency: "local", ...PATIENT } as const;

/** The outcomes of a client's commands. Each command appends its own number to the value at the client's key. */
export interface History {
  readonly key: string;
  readonly acknowledged: number[];
  /** The commands that were certainly not applied, by their errors. */
  readonly refused: number[];
  readonly unknown: number[];
}

export interface LoadOptions {
  /** The beginning of all clients' keys. */
  readonly name: string;
  /** The number of clients. Each waits for an answer before it sends the next command. */
  readonly clients: number;
  /** How long a client waits after an answer. Default 0. */
  readonly pauseMs?: number;
  /** The size of a text that is written together with each command, to make saves long. Default 0: none. */
  readonly ballastBytes?: number;
  /** Called as soon as a command is acknowledged. */
  readonly onAcknowledged?: (key: string, number: number, term: number) => void;
  /** Called with each command whose outcome is unknown. */
  readonly onUnknown?: (key: string, number: number) => void;
}

/** Clients that propose commands until `stop` is called or the supervisor has stopped. */
export class Load {
  readonly histories: readonly History[];
  /** Resolves when all clients have ended and all of their commands have an outcome. */
  readonly stopped: Promise<void>;
  readonly #supervisor: Supervisor;
  readonly #options: LoadOptions;
  #stopping = false;

  constructor(supervisor: Supervisor, options: LoadOptions) {
    this.#supervisor = supervisor;
    this.#options = options;
    const keys = Array.from({ length: options.clients }, (_, client) => `${options.name}-${client}`);
    this.histories = keys.map((key) => ({ key, acknowledged: [], refused: [], unknown: [] }));
    this.stopped = Promise.all(this.histories.map((history) => this.#run(history))).then(() => {});
  }

  get acknowledged(): number {
    return this.histories.reduce((sum, { acknowledged }) => sum + acknowledged.length, 0);
  }

  get unknown(): number {
    return this.histories.reduce((sum, { unknown }) => sum + unknown.length, 0);
  }

  stop(): Promise<void> {
    this.#stopping = true;
    return this.stopped;
  }

  async #run(history: History): Promise<void> {
    const { pauseMs = 0 } = this.#options;
    for (let number = 1; !this.#stopping; number++) {
      await this.#propose(history, number);
      if (pauseMs > 0) await sleep(pauseMs);
    }
  }

  async #propose({ key, acknowledged, refused, unknown }: History, number: number): Promise<void> {
    const { onAcknowledged, onUnknown, ballastBytes = 0 } = this.#options;
    try {
      // Its outcome does not matter: if it fails, the next command does too.
      if (ballastBytes > 0) this.#supervisor.propose(ballast(key, ballastBytes)).catch(() => {});
      const { term } = await this.#supervisor.propose({ op: "append", key, value: `${number} ` });
      acknowledged.push(number);
      onAcknowledged?.(key, number, term);
    } catch (error) {
      if (!isRaftError(error)) throw error;
      if (error.outcome === "not-applied") refused.push(number);
      else {
        unknown.push(number);
        onUnknown?.(key, number);
      }
      if (error.code === "ERR_STOPPED" || (isRaftError(error.cause) && error.cause.code === "ERR_STOPPED")) {
        this.#stopping = true;
      }
    }
  }
}

function ballast(key: string, bytes: number) {
  return { op: "put", key: `${key} ballast`, value: "x".repeat(bytes) };
}

/** Also recognizes errors of the built package, which has a class of its own. */
function isRaftError(error: unknown): error is RaftError {
  return error instanceof RaftError || (error instanceof Error && error.name === "RaftError");
}

/**
 * Waits until all peers are up and have applied the same entries, and checks their states: all are equal, and have each
 * acknowledged command exactly once, each command of unknown outcome at most once, and no refused one.
 * @throws Error that tells what is wrong.
 */
export async function audit(supervisor: Supervisor, histories: readonly History[]): Promise<void> {
  const { index } = await supervisor.propose({ op: "put", key: "audit", value: 0 }, PATIENT);
  for (const peer of supervisor.peers) {
    await until(`${peer.id} has caught up`, async () => {
      const { state, lastApplied } = await peer.status();
      return state === "up" && lastApplied >= index;
    });
    for (const history of histories) {
      const value = await peer.query<string | undefined>({ op: "get", key: history.key }, LOCAL);
      auditKey(peer.id, history, value ?? "");
    }
    await sameDigest(supervisor, peer.id);
  }
}

async function sameDigest(supervisor: Supervisor, id: string): Promise<void> {
  const first = supervisor.peers[0]?.id ?? id;
  const [one, other] = await Promise.all(
    [first, id].map((peer) => supervisor.peer(peer).query({ op: "digest" }, LOCAL)),
  );
  if (one !== other) throw new Error(`the states of ${first} and ${id} differ: ${one} and ${other}`);
}

/** Compares the value at a client's key with the outcomes of its commands. @throws Error that tells what is wrong. */
export function auditKey(peer: string, { key, acknowledged, refused, unknown }: History, value: string): void {
  const numbers = value.split(" ").filter(Boolean).map(Number);
  const applied = new Set(numbers);
  const wrong = (what: string) => new Error(`${what}, client ${key}, on ${peer}`);
  if (applied.size !== numbers.length) {
    throw wrong(`applied twice: ${numbers.filter((number, at) => numbers.indexOf(number) !== at)}`);
  }
  const lost = acknowledged.filter((number) => !applied.has(number));
  if (lost.length > 0) throw wrong(`acknowledged and lost: ${lost}`);
  const explained = new Set([...acknowledged, ...unknown]);
  const surplus = numbers.filter((number) => !explained.has(number));
  if (surplus.length > 0) {
    throw wrong(
      surplus.every((n) => refused.includes(n)) ? `refused and applied: ${surplus}` : `unheard of: ${surplus}`,
    );
  }
}

/** Waits until `isSo` returns true. @throws Error after a minute. */
export async function until(what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + PATIENT.timeoutMs;
  while (!(await isSo())) {
    if (performance.now() > deadline) throw new Error(`waited a minute for: ${what}`);
    await sleep(5);
  }
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
