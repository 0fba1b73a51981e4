import type { RaftError } from "../../../src/base/errors/errors.ts";
import { seededRandom } from "../../../src/base/random.ts";
import type * as kv from "../../../src/kv.ts";
import { inSession, type Perform, plainly } from "../chaos-clients.ts";
import { resources } from "../figures.ts";

// An app with a cluster that repairs itself. It does what its parent asks, and writes its log to stderr.

/** The first argument, as JSON. */
export interface AppOptions {
  readonly directories: readonly string[];
  readonly seed: number;
  readonly dist: boolean;
  readonly durable: boolean;
  readonly attach: boolean;
}

/** What the parent may ask. */
export type Methods = typeof methods;

export interface Request {
  readonly id: number;
  readonly method: keyof Methods;
  readonly args: unknown[];
}

export type Message =
  | { readonly kind: "started" }
  | { readonly kind: "owner" }
  | { readonly kind: "event"; readonly name: string }
  | { readonly kind: "result"; readonly id: number; readonly result: unknown }
  | ({ readonly kind: "error"; readonly id: number } & Pick<RaftError, "code" | "message" | "outcome">);

const SCRUB_EVERY_MS = 5_000;
/** Small, so that new peers are filled from snapshots. */
const SNAPSHOT_EVERY = 500;
const CHANGE = { timeoutMs: 60_000 } as const;

const { directories, seed, dist, durable, attach }: AppOptions = JSON.parse(process.argv[2] ?? "{}");
const { Supervisor, durableKeyValueMap } = (await import(
  dist ? "../../../dist/index.js" : "../../../src/index.ts"
)) as typeof import("../../../src/index.ts");
const { KvClient } = (await import(dist ? "../../../dist/kv.js" : "../../../src/kv.ts")) as typeof kv;

const send = (message: Message) => void (process.connected && process.send?.(message));
const log = (line: string) => console.error(new Date().toISOString(), line);
const options = {
  directories,
  repair: true,
  scrub: { everyMs: SCRUB_EVERY_MS },
  snapshotEvery: SNAPSHOT_EVERY,
  restart: { intensity: Number.POSITIVE_INFINITY },
  logger: { debug: () => {}, info: log, warn: log, error: log },
  ...(durable ? { machine: durableKeyValueMap } : {}),
};
const cluster = await (attach ? Supervisor.start({ ...options, attach }) : Supervisor.start(options));
const ownSupervisor = () => (cluster instanceof Supervisor ? cluster : cluster.supervisor);
function owner() {
  const supervisor = ownSupervisor();
  if (supervisor === undefined) throw new Error("this process is not the owner");
  return supervisor;
}
const random = seededRandom(seed);
const sessions = new Map<string, Perform>();

const methods = {
  perform(name: string, isPlain: boolean, ...call: Parameters<Perform>) {
    if (isPlain) return plainly(cluster, name, random)(...call);
    const session = sessions.get(name) ?? inSession(new KvClient(cluster, { name }));
    sessions.set(name, session);
    return session(...call);
  },
  transfer: async () => void (await owner().transferLeadership(undefined, CHANGE)),
  replace: async (id: string) => void (await owner().replacePeer(id, {}, CHANGE)),
  crash: (id: string) => owner().peer(id).crash(),
  async status() {
    const { configuration, peers } = owner();
    const states = await Promise.all(peers.map(async (peer) => [peer.id, (await peer.status()).state] as const));
    return { ...configuration, states: Object.fromEntries(states), ...resources() };
  },
  /** The findings of a pass that are not `sound`. */
  async scrub() {
    const { findings } = await owner().scrub();
    return findings.filter(({ outcome }) => outcome !== "sound").map((it) => `${it.peer}: ${it.check} ${it.outcome}`);
  },
  stop: () => cluster.stop(),
};

process.on("disconnect", () => void cluster.stop());
process.on("message", async ({ id, method, args }: Request) => {
  try {
    send({ kind: "result", id, result: await (methods[method] as (...args: unknown[]) => unknown)(...args) });
  } catch (error) {
    const { code, message, outcome } = error as RaftError;
    send({ kind: "error", id, code, message, outcome });
  }
});
send({ kind: "started" });

const takeover = setInterval(() => {
  if (ownSupervisor() === undefined) return;
  clearInterval(takeover);
  send({ kind: "owner" });
}, 10).unref();

for await (const event of cluster.events()) {
  // All processes see the owner's events. One that has left the cluster reports its peers as given up.
  if (ownSupervisor() === undefined && event.type !== "given-up") continue;
  if (event.type === "repair") send({ kind: "event", name: `repair ${event.stage}` });
  else if (event.type === "scrub") send({ kind: "event", name: `scrub ${event.outcome}` });
  else if (event.type === "given-up") send({ kind: "event", name: `given-up ${event.error.code}` });
  else if (event.type === "crash" && !event.requested) send({ kind: "event", name: "crash, not requested" });
  else if (event.type === "directory-absent" || event.type === "wedged") send({ kind: "event", name: event.type });
}
