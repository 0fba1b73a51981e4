import { RaftError } from "../../base/errors/errors.ts";
import { withoutStack } from "../../base/errors/without-stack.ts";
import { BaseEngine } from "../../cluster/client/base-engine.ts";
import { AppEnd } from "../../cluster/client/channel-ends.ts";
import { type Backend, Client } from "../../cluster/client/client.ts";
import type { Engine } from "../../cluster/client/engine.ts";
import { type HealthChecks, runHealthChecks } from "../../cluster/client/health-checks.ts";
import type { PurgeStep } from "../../cluster/client/purge.ts";
import { Restarts } from "../../cluster/client/restarts.ts";
import type { StallCause } from "../../cluster/client/stall-cause.ts";
import type { TypedCalls, TypedWatches } from "../../cluster/client/typed-calls.ts";
import type { ClusterCondition } from "../../cluster/monitoring/cluster-condition.ts";
import { type EventData, eventOf } from "../../cluster/monitoring/cluster-event.ts";
import type { Health, HealthOptions } from "../../cluster/monitoring/health-report.ts";
import { logText, logWarning, warningsTo } from "../../cluster/monitoring/logger.ts";
import { checkHome } from "../../home.ts";
import type { Inferred, InstanceOf, OptionsOf } from "../../machine/class-types.ts";
import { type HostOptions, parseHostOptions } from "./options.ts";
import { ReplicaRunner } from "./replica-runner.ts";

/** See `SessionHost.retryMs`. A host injects no faults, so this timer never runs. */
const RETRY_MS = 3_000;

/** The reason for a timeout while no request to etcd has failed. */
const NO_ANSWER = withoutStack(() => new RaftError("ERR_TIMEOUT", "etcd has not answered"));

/**
 * One of several hosts that share a replicated state. etcd orders and stores their commands; each host applies them to
 * its replica, which runs in a dedicated thread.
 *
 * `propose` resolves when the command is stored in etcd and this host has applied it. A linearizable `query` costs one
 * read of etcd for all queries that wait; a local one costs none. `events` and `metrics` cover only this host.
 */
export class Host extends BaseEngine implements Engine {
  /** This host's replica. */
  readonly peers: readonly [{ readonly id: string }];
  readonly #runner: ReplicaRunner;
  readonly #client: Client;
  readonly #logger: HostOptions["logger"];
  /** Why requests to etcd currently fail. */
  #etcdStall: StallCause;
  /** Why the replica accepts no commands: its thread has exited, or etcd is nearly full. */
  #replicaStall: StallCause;
  /** Whether the replica is up, and waits for room in etcd. */
  #isFull = false;

  /**
   * Joins the hosts that share the state machine at `etcd.prefix`, or creates it. Resolves when the replica has applied
   * the log.
   * @throws RaftError `ERR_INVALID_OPTION`, also if the prefix holds something else, or hosts of an earlier format of
   * flotilla are up; `ERR_STORAGE_LOST` if it has a later format; `ERR_MACHINE_MODULE` if the state
   * machine cannot be loaded, is older than the log's, is of another kind, or would replay commands of other code
   * (see `checkReplay`); `ERR_MACHINE_THREW` if it cannot load the
   * state; `ERR_TIMEOUT` if no member of etcd responds. Nothing is left running after a failure.
   * @typeParam Class the state machine's class, as for `Supervisor.start`.
   */
  static start<Class = unknown>(
    options: HostOptions<OptionsOf<Class>> & { readonly machine?: Inferred<Class> },
  ): Promise<HostFor<Class>>;
  static start(options: HostOptions): Promise<Host> {
    return Host.tryStart(options, () => false);
  }

  /** @internal Like {@link start}. @param isHandled whether the caller recovers from a failed start, which is then not logged. */
  static async tryStart(options: HostOptions, isHandled: (error: unknown) => boolean): Promise<Host> {
    checkHome();
    const host = new Host(parseHostOptions(options), isHandled);
    try {
      await host.#runner.up;
      return host;
    } catch (error) {
      await host.stop();
      throw error;
    }
  }

  private constructor(options: ReturnType<typeof parseHostOptions>, isHandled: (error: unknown) => boolean) {
    const { name, settings, restart, stuckMs, logger } = options;
    const restarts = new Restarts();
    const backend: Backend = {
      restarts,
      sweeps: true,
      identity: () => ({ id: this.cluster }),
      onFirstAnswer: (index) => restarts.add(index),
      onApplied: (peer, incarnation, entries) => client.publish({ type: "applied", peer, incarnation, entries }),
      // A local query does not wait for etcd.
      stallCause: (kind) => this.#etcdStall ?? this.#replicaStall ?? (kind === "local" ? undefined : NO_ANSWER),
      hasMap: () => this.#runner.hasMap,
      runningQuery: () => this.#runner.runningQuery,
      checkPeer: (id) => {
        if (id !== name) throw new RaftError("ERR_UNKNOWN_PEER", `no peer is named "${id}"; this host is ${name}`);
      },
      close: () => this.#runner.stop().then(() => client.feed.end()),
    };
    const client = new Client({ ...options, machine: settings.machine, peers: [name], retryMs: RETRY_MS }, backend);
    super(client);
    this.#client = client;
    this.peers = [{ id: name }];
    this.#logger = logger;
    this.#runner = new ReplicaRunner({
      name,
      settings,
      restart,
      stuckMs,
      channel: (port) => {
        restarts.begin();
        client.proposer.addChannel(name, new AppEnd(port));
      },
      emit: (event) => this.#onEvent(event, isHandled),
      stallCause: (error) => this.#onStall(error),
      warn(message, code) {
        if (code !== undefined) warningsTo(logger)(new RaftError(code, message));
        else if (logger === undefined) process.emitWarning(message);
        else logText(logger, "warn", message);
      },
    });
  }

  get cluster(): string {
    return this.#runner.cluster ?? "";
  }

  /**
   * Stops this host's replica and settles all pending calls; the other hosts continue. The last host writes a snapshot
   * to etcd first, so that the next start may use another version of the state machine. Further calls return the same
   * promise.
   */
  stop(): Promise<void> {
    return this.#client.stop(new RaftError("ERR_STOPPED", "the host was stopped"));
  }

  /**
   * Reports this host's problems, each with advice. The status is "failing" if the host has stopped, if it cannot serve
   * a linearizable read within `timeoutMs`, or if it refuses commands because etcd is full. It never calls the state
   * machine, and writes nothing.
   * @throws RaftError only `ERR_INVALID_OPTION`.
   */
  health(options: HealthOptions = {}): Promise<Health> {
    const checks: HealthChecks = {
      subject: "cluster",
      calls: async ({ timeoutMs }) => {
        await this.#client.probe(timeoutMs);
        // A full etcd still answers reads.
        if (this.#isFull) throw this.#replicaStall;
        return {};
      },
      condition: () => this.condition(),
      stallCause: () => this.#client.proposer.stallCause("linearizable"),
    };
    return runHealthChecks(checks, options);
  }

  /** @internal */
  async condition(): Promise<ClusterCondition> {
    const unseen = ["A host does not see the disks, the members of etcd or the other hosts."];
    const incidents = this.incidents();
    // The replica stays up while etcd is full.
    const failures = this.#isFull ? new Map() : incidents.failures;
    return { ...incidents, failures, recentElections: 0, isHost: true, unseen };
  }

  /** @internal */
  readonly purgeStep: PurgeStep = async (state) => {
    const { stopReason } = this.#client.proposer;
    if (stopReason !== undefined) throw stopReason;
    return this.#runner.purgeStep(state);
  };

  /** Only the start and end of an outage are logged, because its message changes with each member tried. */
  #onStall(error: StallCause): void {
    const before = this.#etcdStall;
    this.#etcdStall = error;
    if (this.#logger === undefined) return;
    if (before === undefined && error !== undefined) logWarning(this.#logger, error);
    if (before !== undefined && error === undefined) logText(this.#logger, "info", "requests to etcd succeed again");
  }

  #onEvent(data: EventData, isHandled: (error: unknown) => boolean): void {
    const event = eventOf(data);
    // Before the first start has succeeded, only the logger can receive an event.
    if ("error" in event && isHandled(event.error) && this.#runner.cluster === undefined) return;
    if (event.type === "up") this.#replicaStall = undefined;
    if (event.type === "crash" || event.type === "disk-full" || event.type === "wedged")
      this.#replicaStall = event.error;
    if (["up", "crash", "given-up", "disk-full"].includes(event.type)) this.#isFull = event.type === "disk-full";
    if (event.type === "disk-full") {
      // The usual line for this event speaks of a disk.
      this.#client.feed.push(event);
      const message = `${event.peer} is waiting for room in etcd: ${event.error.message}`;
      if (this.#logger !== undefined) logText(this.#logger, "error", message, event);
    } else this.#client.publish(event);
    if (event.type !== "given-up") return;
    const reason = new RaftError("ERR_STOPPED", `the host has failed: ${event.error.message}`, { cause: event.error });
    // A logger has the event, and a first start rejects with its error.
    if (this.#logger === undefined && this.#runner.cluster !== undefined) this.#client.warn(reason);
    // A later `stop` reports a failure to close.
    this.#client.stop(reason).catch(() => {});
  }
}

/** A host whose commands, queries and results are typed by a state machine. */
export interface HostOf<Machine> extends Host {
  propose: TypedCalls<Machine>["propose"];
  query: TypedCalls<Machine>["query"];
  session: TypedCalls<Machine>["session"];
  watch: TypedWatches<Machine>["watch"];
  alarm: TypedWatches<Machine>["alarm"];
  outbox: TypedWatches<Machine>["outbox"];
}

/** The result of `Host.start<Class>`. Without a class, calls accept and return any value. */
export type HostFor<Class> = [InstanceOf<Class>] extends [never] ? Host : HostOf<InstanceOf<Class>>;
