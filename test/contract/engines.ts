import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { expect, vi } from "vitest";
import type { Engine } from "../../src/cluster/client/engine.ts";
import { type ClusterEvent, type RaftError, type SharedCluster, Supervisor } from "../../src/index.ts";
import { Host } from "../../src/services/hosts/index.ts";
import { PATIENT } from "../actors/fixtures/cluster.ts";
import type { Variant } from "./fixtures/machines.ts";

/** Where the engines store their data. */
export interface Storage {
  readonly folder: string;
  readonly etcdHosts: readonly string[];
}

/** Asks one replica for its answer to a query. */
type Ask = (query: string) => Promise<unknown>;

/** The option `machine` for a variant. */
export function machineOf(variant: Variant) {
  return { module: new URL("./fixtures/machines.ts", import.meta.url), options: { variant } };
}

/** One app and its data, on any engine. It has one replica unless a case adds another. */
export abstract class App implements AsyncDisposable {
  /** The events that the app's processes have received. */
  readonly events: ClusterEvent[] = [];
  /** The warnings about mistakes that the app's processes have logged. */
  readonly warnings: { readonly message: string; readonly code: string | undefined }[] = [];
  stuckMs = 60_000;
  /** The running processes, in the order of their starts. */
  protected readonly running: Engine[] = [];
  protected readonly storage: Storage;
  protected readonly name = randomUUID().slice(0, 8);

  constructor(storage: Storage) {
    this.storage = storage;
  }

  /** Starts a release in place of the running one, as the manual does it on this engine. */
  abstract deploy(variant: Variant): Promise<void>;

  /** Adds a replica to the running release. It loads the snapshot if there is one. */
  abstract addReplica(variant: Variant): Promise<Ask>;

  /** Makes a snapshot due. */
  protected abstract requestSnapshot(): Promise<void>;

  /** The process that makes the calls. */
  protected abstract get caller(): Engine;

  async propose(command: unknown): Promise<unknown> {
    return (await this.caller.propose(command, PATIENT)).result;
  }

  query<Answer>(query: string): Promise<Answer> {
    return this.caller.query<Answer>(query, PATIENT);
  }

  /** @returns the event that ends the attempt. */
  async snapshot(): Promise<ClusterEvent> {
    const from = this.events.length;
    await this.requestSnapshot();
    return this.eventOf(["snapshot", "snapshot-failed", "crash"], from);
  }

  /** Waits for the first event of one of these types. @param from how many events to skip. */
  async eventOf(types: readonly ClusterEvent["type"][], from = 0): Promise<ClusterEvent> {
    const find = () => this.events.slice(from).find(({ type }) => types.includes(type));
    return vi.waitUntil(find, { timeout: PATIENT.timeoutMs, interval: 10 });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stopAllBut();
  }

  protected optionsOf(variant: Variant) {
    const warn = (message: string, fields?: { readonly error?: RaftError }) => {
      if (message.startsWith("the state machine has a mistake"))
        this.warnings.push({ message, code: fields?.error?.code });
    };
    return { machine: machineOf(variant), stuckMs: this.stuckMs, logger: { debug() {}, info() {}, warn, error() {} } };
  }

  protected async record(engine: Engine): Promise<void> {
    for await (const event of engine.events()) this.events.push(event);
  }

  /** Stops the newest process first, so that none takes over in between. */
  protected async stopAllBut(survivor?: Engine): Promise<void> {
    for (const engine of this.running.splice(0).reverse()) {
      if (engine === survivor) this.running.push(engine);
      else await engine.stop();
    }
  }
}

/** An app whose replicas are the peers of a directory. */
abstract class AppOnPeers extends App {
  protected abstract get supervisor(): Supervisor;

  protected get caller(): Engine {
    return this.running.at(-1) as Engine;
  }

  async addReplica(): Promise<Ask> {
    const { id } = await this.supervisor.addPeer();
    const { index } = await this.caller.propose(new Uint8Array(), PATIENT);
    return (query) => this.caller.query(query, { ...PATIENT, consistency: "local", via: [id], minIndex: index });
  }

  protected async requestSnapshot(): Promise<void> {
    // A failure is also an event.
    await this.supervisor.snapshot().catch(() => {});
  }

  protected peerOptionsOf(variant: Variant) {
    // With `snapshotEvery: 0`, a snapshot leaves no entries in the log for a new peer.
    const options = { peers: 1, verify: false, snapshotEvery: 0 } as const;
    return { ...this.optionsOf(variant), ...options, directory: join(this.storage.folder, this.name) };
  }
}

/** One process owns the directory. A deploy stops it, and starts the next. */
class Directory extends AppOnPeers {
  protected get supervisor(): Supervisor {
    return this.caller as Supervisor;
  }

  async deploy(variant: Variant): Promise<void> {
    await this.stopAllBut();
    this.running.push(await Supervisor.start(this.peerOptionsOf(variant)));
    void this.record(this.caller);
  }
}

/** Calls and events pass through a handle that is not the owner. A new release attaches, and then takes over. */
class Attached extends AppOnPeers {
  protected get supervisor(): Supervisor {
    return (this.running[0] as SharedCluster).supervisor as Supervisor;
  }

  async deploy(variant: Variant): Promise<void> {
    const successor = await this.#attach(variant);
    await this.stopAllBut(successor);
    await this.#awaitTakeover(successor);
    const caller = await this.#attach(variant);
    expect(caller.supervisor).toBeUndefined();
    void this.record(caller);
  }

  async #attach(variant: Variant): Promise<SharedCluster> {
    const cluster = await Supervisor.start({ ...this.peerOptionsOf(variant), attach: true });
    this.running.push(cluster);
    return cluster;
  }

  /** A command waits for the takeover, and rejects if that fails. */
  async #awaitTakeover(successor: SharedCluster): Promise<void> {
    if (successor.supervisor === undefined) await successor.session().propose(new Uint8Array(), PATIENT);
  }
}

/** The log is in etcd. A new release joins, and then the old hosts stop. */
class Hosts extends App {
  protected get caller(): Engine {
    return this.running[0] as Engine;
  }

  async deploy(variant: Variant): Promise<void> {
    await this.stopAllBut(await this.#join(variant));
  }

  async addReplica(variant: Variant): Promise<Ask> {
    const host = await this.#join(variant);
    return (query) => host.query(query, PATIENT);
  }

  /** A host has no `snapshot()`. One is due when the log has 8 MiB, which the last of these commands completes. */
  protected async requestSnapshot(): Promise<void> {
    const session = this.caller.session();
    for (let count = 0; count < 9; count++) await session.propose(new Uint8Array(1_000_000), PATIENT);
  }

  async #join(variant: Variant): Promise<Host> {
    const etcd = { hosts: this.storage.etcdHosts, prefix: `${this.name}/` };
    const host = await Host.start({ ...this.optionsOf(variant), etcd });
    this.running.push(host);
    void this.record(host);
    return host;
  }
}

export const ENGINES = { directory: Directory, attached: Attached, hosts: Hosts };

export type EngineName = keyof typeof ENGINES;
