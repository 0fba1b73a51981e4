import type { SupervisorOptions } from "../actors/options.ts";
import { Supervisor } from "../actors/supervisor.ts";
import { RaftError } from "../raft/errors.ts";
import { Etcd, type ServeOptions } from "./etcd.ts";
import { limitsOf } from "./limits.ts";
import { type EtcdQuery, etcdMachine } from "./machine.ts";

/** The options of {@link startEtcd}: those of `Supervisor.start` too. */
export interface StartOptions extends ServeOptions, Omit<SupervisorOptions, "machine" | "maxCommandBytes"> {}

/** The default of `snapshotEvery`, which is etcd's too. Each snapshot copies the whole history, so more of them would slow down puts. */
const SNAPSHOT_EVERY = 100_000;
/** The most bytes of a command beside its request. */
const COMMAND_BYTES = 1_024;

/**
 * Starts a cluster that speaks etcd's v3 API. `stop()` ends it.
 * @throws RaftError as `Supervisor.start` does; the error of Node when a port cannot be had.
 */
export async function startEtcd(options: StartOptions = {}): Promise<Etcd> {
  const { host, port, tls, advertise, keepHistory, limits, snapshotEvery = SNAPSHOT_EVERY, ...rest } = options;
  const { hostWhitelist, cors, metricsUrls, ...others } = rest;
  const maxCommandBytes = limitsOf(limits).maxRequestBytes + COMMAND_BYTES;
  const supervisor = await Supervisor.start({ ...others, snapshotEvery, machine: etcdMachine, maxCommandBytes });
  return Etcd.serve(supervisor, options, () => supervisor.stop());
}

/**
 * Serves etcd's v3 API for a cluster that runs `etcdMachine`. `stop()` closes the ports, and the cluster goes on.
 * @throws RaftError `ERR_INVALID_OPTION` when the cluster runs another state machine; the error of Node when a port cannot be had.
 */
export async function serveEtcd(supervisor: Supervisor, options: ServeOptions = {}): Promise<Etcd> {
  const query: EtcdQuery = ["Status", new Uint8Array(), null];
  const status = await supervisor.query(query, { consistency: "local" }).catch((error: RaftError) => {
    if (error.code !== "ERR_MACHINE_THREW") throw error;
  });
  if (!Array.isArray(status)) {
    throw new RaftError("ERR_INVALID_OPTION", "serveEtcd: start the cluster with the option machine: etcdMachine");
  }
  return Etcd.serve(supervisor, options, async () => {});
}
