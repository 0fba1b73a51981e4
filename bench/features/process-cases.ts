import type { Engine, Objects } from "../../src/index.ts";
import type * as hostsEntry from "../../src/services/hosts/index.ts";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import { EtcdServers } from "../../test/services/hosts/etcd-servers.ts";
import { drain, fill, listOf, PATIENT, rowOf, scattered } from "./data.ts";
import { clientOf } from "./map-cases.ts";
import { Order } from "./object-cases.ts";
import type { Cases, Step, Trial } from "./trial.ts";

// The same calls on each engine, beside peers that the caller runs itself. An owner and those who attach to it share a
// process here, so that the CPU time covers both ends of the socket. That of etcd is left out.

const OWN_PEERS = "its own peers";

async function mapSteps(trial: Trial, step: Step, engine: Engine): Promise<void> {
  const kv = await clientOf(trial, engine);
  const [calls, rows] = [trial.size(1_000), trial.size(20_000)];
  const large = listOf(trial.size(5_000), rowOf);
  await step(`${calls} lone puts`, () => forEachIndex(calls, 1, (at) => kv.put("key", at, PATIENT)));
  await step(`${calls} lone gets`, () => forEachIndex(calls, 1, () => kv.get("key", PATIENT)));
  await step(`${rows} puts, 64 at a time`, () => forEachIndex(rows, 64, (at) => kv.put("key", at, PATIENT)));
  await step(`${rows} rows in transactions`, () => fill(kv, rows, rowOf));
  await step("scan them", () => drain(kv.scan({}, PATIENT)));
  await step(`20 puts of ${large.length} rows`, () => forEachIndex(20, 1, () => kv.put("key", large, PATIENT)));
  await step("20 gets of them", () => forEachIndex(20, 1, () => kv.get("key", PATIENT)));
}

/** `first` and `second` serve the same objects. */
async function objectSteps(trial: Trial, step: Step, first: Orders, second: Orders): Promise<void> {
  const [calls, objects] = [trial.size(300), trial.size(10_000)];
  const set = (app: Orders, at: number) => app.Order.get(scattered(at), PATIENT).set(rowOf(at));
  const inTurns = (at: number) => set(at % 2 === 0 ? first : second, objects + at);
  await step(`create ${objects} objects`, () => forEachIndex(objects, 64, (at) => set(first, at)));
  await step("find them all", () => drain(second.Order.findAll("byCity")));
  await step("read each", () => forEachIndex(objects, 64, (at) => first.Order.fields(scattered(at), PATIENT)));
  await step(`${calls} lone calls, in turns`, () => forEachIndex(calls, 1, inTurns));
  await step(`${objects} calls through both`, () => forEachIndex(objects, 64, (at) => inTurns(calls + at)));
}

type Orders = Objects<{ Order: typeof Order }>;

function compareMap(trial: Trial, subject: (step: Step) => Promise<void>): Promise<void> {
  const reference = async (step: Step) => {
    await using cluster = await trial.flotilla.Supervisor.start({ directory: trial.path("own") });
    await mapSteps(trial, step, cluster);
  };
  return trial.compare(OWN_PEERS, reference, subject);
}

function compareObjects(trial: Trial, open: () => Promise<Orders & AsyncDisposable>): Promise<void> {
  const reference = async (step: Step) => {
    await using app = await trial.flotilla.open({ Order }, { directory: trial.path("own") });
    await objectSteps(trial, step, app, app);
  };
  return trial.compare(OWN_PEERS, reference, async (step) => {
    await using first = await open();
    await using second = await open();
    await objectSteps(trial, step, first, second);
  });
}

export const PROCESS_CASES: Cases = {
  "attached-map": (trial) =>
    compareMap(trial, async (step) => {
      const start = () => trial.flotilla.Supervisor.start({ directory: trial.path("shared"), attach: true });
      await using _owner = await start();
      await using attached = await start();
      await mapSteps(trial, step, attached);
    }),

  "attached-objects": (trial) =>
    compareObjects(trial, () => trial.flotilla.open({ Order }, { directory: trial.path("shared"), attach: true })),
};

export const HOST_CASES: Cases = {
  "hosts-map": (trial) =>
    compareMap(trial, async (step) => {
      const { Host } = await trial.load<typeof hostsEntry>("services/hosts/index");
      await using servers = await EtcdServers.start(1);
      await using host = await Host.start({ etcd: { hosts: servers.hosts, prefix: "bench/" } });
      await mapSteps(trial, step, host);
    }),

  async "hosts-objects"(trial) {
    await using servers = await EtcdServers.start(1);
    const etcd = { hosts: servers.hosts, prefix: "bench/" };
    await compareObjects(trial, () => trial.flotilla.open({ Order }, { etcd }));
  },
};
