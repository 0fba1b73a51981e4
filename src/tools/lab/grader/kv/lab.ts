import { labrpcFailureMs, labrpcPlan } from "../../../../actors/transport/labrpc.ts";
import { messageOf } from "../../../../base/errors/thrown.ts";
import type { Totals } from "../../../testing/lab-helpers.ts";
import type { KvCaller, KvLab } from "../../scenarios/kv-lab.ts";
import type { Scenario } from "../../scenarios/scenario.ts";
import { Failure } from "../failure.ts";
import { Network } from "../network.ts";
import type { Sandbox } from "../sandbox.ts";
import type { Loaded } from "../trial.ts";
import { blameSlowness, stalledRaft } from "./blame.ts";
import { HOP_MS, type Trip } from "./clerks.ts";
import { failureOf } from "./operation.ts";
import { ownRaft } from "./own-raft.ts";
import { MAX_RAFT_STATE } from "./plan.ts";
import { RULES } from "./rules.ts";
import { ServiceRun } from "./service-run.ts";

/** The lab's limit for a test. */
const MAX_MS = 120_000;
/** Busy clerks together begin an operation in this time. It gives a test a few hundred operations, as in the lab. */
const PACE_MS = 50;

/** Presents a student's service to the lab's scenarios, on the student's Raft if there is one, and else on flotilla's. */
export class ServiceLab implements KvLab {
  readonly ids: readonly string[];
  readonly service: ServiceRun;
  readonly #sandbox: Sandbox;
  readonly #scenario: Scenario<KvLab>;
  readonly #network: Network;
  /** The servers that a clerk can reach, unless it reaches all. */
  readonly #reach = new Map<string, readonly string[]>();
  readonly #hasStudentsRaft: boolean;
  #clerks = 0;
  #step = "start";

  constructor(sandbox: Sandbox, scenario: Scenario<KvLab>, loaded: Loaded) {
    const { Raft } = loaded;
    this.#sandbox = sandbox;
    this.#scenario = scenario;
    this.ids = Array.from({ length: sandbox.peers }, (_, peer) => String(peer));
    this.#network = new Network(sandbox);
    this.#network.profile = { unreliable: scenario.unreliable };
    this.#hasStudentsRaft = Raft !== undefined;
    const stateBytes = (peer: number) => sandbox.savedBy(peer)?.state.length ?? 0;
    const beneath = Raft === undefined ? ownRaft(sandbox, this.#network) : { Raft, stateBytes };
    const maxRaftState = scenario.part === "4B" ? MAX_RAFT_STATE : undefined;
    const route = (clerk: number, server: number) => this.#route(clerk, server);
    this.service = new ServiceRun(sandbox, loaded, beneath, maxRaftState, route);
    if (Raft === undefined) return;
    sandbox.monitor();
    this.service.blameStall = (operation) => stalledRaft(sandbox, this.#network, operation);
  }

  get totals(): Totals {
    const { totals, history } = this.service.clerks;
    return {
      rpcs: this.#network.rpcs + totals.rpcs,
      bytes: this.#network.bytes + totals.bytes,
      commands: history.length,
    };
  }

  /** Runs the scenario. @throws Failure */
  async run(): Promise<void> {
    const sandbox = this.#sandbox;
    sandbox.after(MAX_MS, () => sandbox.fail(this.#late(`The test did not finish in ${MAX_MS / 1_000} seconds.`)));
    await this.restart(...this.ids);
    await this.#scenario.run(this).catch((error: unknown) => {
      throw error instanceof Failure ? error : this.#explain(messageOf(error));
    });
  }

  step(text: string): void {
    this.#step = text;
    this.#sandbox.note(text);
  }

  now(): number {
    return this.#sandbox.now;
  }

  sleep(ms: number): Promise<void> {
    return this.#sandbox.sleep(ms);
  }

  below(limit: number): number {
    return Math.floor(this.#sandbox.random() * limit);
  }

  happens(probability: number): boolean {
    return this.#sandbox.random() < probability;
  }

  /** All clerks continue at the same moments, so that their operations overlap. */
  pace(clients: number): Promise<void> {
    const periodMs = clients * PACE_MS;
    return this.sleep(periodMs - ((this.now() + 1) % periodMs) + 1);
  }

  /** As in the lab, any peer will do if none leads. */
  async leader(): Promise<string> {
    return this.ids.find((id) => this.#sandbox.stateOf(Number(id)).isLeader) ?? "0";
  }

  async client(reach?: readonly string[]): Promise<KvCaller> {
    const id = ++this.#clerks;
    const { clerks } = this.service;
    const name = `clerk ${id}`;
    if (reach !== undefined) this.#reach.set(name, reach);
    return {
      name,
      get: (key) => clerks.perform(id, { op: "get", key }),
      put: async (key, value) => void (await clerks.perform(id, { op: "put", key, value })),
      append: async (key, value) => void (await clerks.perform(id, { op: "append", key, value })),
    };
  }

  async reconnect({ name }: KvCaller): Promise<void> {
    this.#reach.delete(name);
  }

  async partition(...groups: readonly (readonly string[])[]): Promise<void> {
    const sides = this.ids.map((id) => groups.findIndex((group) => group.includes(id)));
    this.#network.sides = sides;
    const named = [...new Set(sides)].map((side) => this.ids.filter((_, peer) => sides[peer] === side).join(", "));
    this.#sandbox.note(
      named.length === 1 ? "all servers are connected" : `the servers are partitioned: ${named.join(" | ")}`,
    );
  }

  async crash(id: string): Promise<void> {
    this.service.servers.crash(Number(id));
  }

  async restart(...ids: readonly string[]): Promise<void> {
    for (const id of ids) await this.service.servers.start(Number(id));
  }

  async expectShortLogs(maxBytes: number): Promise<void> {
    const sideOf = (id: string) => this.ids.filter((other) => this.#network.connects(Number(id), Number(other)));
    let auditor: KvCaller | undefined;
    await this.service.expectShortLogs(maxBytes, async () => {
      auditor ??= await this.client(this.ids.map(sideOf).find(({ length }) => 2 * length > this.ids.length));
      await auditor.get("none");
    });
  }

  async snapshotsDuring(work: () => Promise<void>): Promise<readonly number[]> {
    const { snapshots } = this.service.servers;
    const before = snapshots.length;
    await work();
    return snapshots.slice(before).map(({ data }) => data.length);
  }

  /** The history is checked after the run, since that takes real time. */
  async check(): Promise<void> {}

  #route(clerk: number, server: number): Trip {
    const { random } = this.#sandbox;
    const { profile } = this.#network;
    if (this.#reach.get(`clerk ${clerk}`)?.includes(String(server)) === false) {
      return { requestMs: undefined, replyMs: 0, failureMs: HOP_MS + labrpcFailureMs(random, profile) };
    }
    const [there, back] = [labrpcPlan("request", random, profile), labrpcPlan("reply", random, profile)];
    const requestMs = HOP_MS * (1 + random()) + there.delayMs;
    if (there.drop) return { requestMs: undefined, replyMs: 0, failureMs: requestMs };
    return { requestMs, replyMs: HOP_MS + back.delayMs, losesReply: back.drop };
  }

  #late(headline: string): Failure {
    const [oldest] = this.service.clerks.open;
    if (oldest === undefined) return this.service.blameStall() ?? failureOf(RULES.ends, [headline], []);
    return this.service.stalled(oldest, `did not end in time. ${headline.slice(0, -1)}`);
  }

  /** The failure for a scenario's own check. A wrong value is named later, by the check of the history. */
  #explain(message: string): Failure {
    const { name } = this.#scenario;
    const { history, open } = this.service.clerks;
    const lines = [message.length > 300 ? `${message.slice(0, 300)}...` : message, `The test's step: ${this.#step}.`];
    if (name.startsWith("Speed")) {
      const last = history.slice(-2);
      return this.#hasStudentsRaft ? blameSlowness(this.#sandbox, message, last) : failureOf(RULES.speed, lines, last);
    }
    if (name.startsWith("SnapshotSize")) return failureOf(RULES.smallSnapshot, lines, []);
    if (!name.startsWith("OnePartition")) return failureOf(RULES.order, lines, history.slice(-2));
    const ended = history.slice(-2).filter((operation) => !open.has(operation));
    return this.#step.includes("heals") && open.size > 0
      ? this.#late(message)
      : failureOf(RULES.minority, lines, ended);
  }
}
