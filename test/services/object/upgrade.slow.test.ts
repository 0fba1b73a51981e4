import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  durableKeyValueMap,
  open,
  type RaftError,
  replicate,
  Supervisor,
  type UpgradeOptions,
} from "../../../src/index.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { Host, moveFromEtcd, moveToEtcd } from "../../../src/services/hosts/index.ts";
import { STORE_FORMAT } from "../../../src/services/object/store/protocol.ts";
import { readMarker, writeMarker } from "../../../src/services/object/upgrade/format-marker.ts";
import { hashCode } from "../../../src/services/object/upgrade/legacy/code.ts";
import { replayMachine } from "../../../src/services/object/upgrade/legacy/replay.ts";
import { send } from "../../../src/services/object/upgrade/legacy/sent.ts";
import { PATIENT } from "../../actors/fixtures/cluster.ts";
import { isSoak } from "../../built/seed.ts";
import { checkLedger, expectLedger, unpackAside } from "../../compatibility/open-states.ts";
import { ARGUMENT, LEDGER, type Ledger, OBJECT_PREFIXES, SPINNER, type Spinner } from "../../compatibility/states.ts";
import { expectEqualPeers } from "./upgrade/legacy/equal-peers.ts";

// Data of format 1 comes from the archives that 1e97b49 has written, or is written here by the old machine.

const KILLED = "ledger-killed.1e97b49.tar.br";
const STOPPED = "ledger-stopped.1e97b49.tar.br";
const LedgerClass: typeof Ledger = (await import(LEDGER.href)).default;

/** The types of the classes that {@link moduleOf} makes. */
declare class Box {
  static readonly reads: readonly ["all"];
  set(field: string, value: unknown): void;
  put(key: unknown, value: unknown): void;
  announce(count: number): void;
  all(): Record<string, unknown>;
}

const METHODS = `
  set(field, value) { this[field] = value; }
  put(key, value) { this.map.set(key, value); }
  *announce(count) { for (let at = 1; at <= count; at++) yield at; }
  all() { return { ...this }; }`;

function moduleOf(members = "value; map = new Map();", methods = METHODS, before = ""): string {
  const text = `${before} export default class Box { static reads = ["all"]; ${members} ${methods} }`;
  return `data:text/javascript,${encodeURIComponent(text)}`;
}

const BOX = moduleOf();

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "flotilla-upgrade-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

function oldMachine(module: string, argument?: unknown) {
  return replayMachine({ class: module, argument, ignoreCodeHash: false, skipEntries: [] });
}

/** A cluster's directory, and its size, which is 3 by default. */
interface Place {
  readonly directory: string;
  readonly peers?: number;
  readonly verify?: false;
}

/**
 * An upgrade starts a cluster up to four times, and each start would verify each store in a process of its own.
 * compatibility/states.slow.test.ts upgrades with that default.
 */
function unverified(directory = newDirectory()): Place {
  return { directory, verify: false };
}

/** One peer starts in half the time, and is enough where a test is about the class and not about the peers. */
function alone(): Place {
  return { ...unverified(), peers: 1 };
}

/** Writes calls as 1e97b49 did. Then the peers in `snapshots` take one, as at its `stop()`. */
async function writeOld(
  module: string,
  calls: readonly unknown[][],
  snapshots: readonly string[] = ["p1", "p2", "p3"],
  place = unverified(),
): Promise<Place> {
  await using supervisor = await Supervisor.start({ ...place, machine: oldMachine(module), snapshotEvery: 0 });
  const session = supervisor.session();
  let { index } = await session.propose({ begin: `${hashCode(module)} undefined`, seed: 7 }, PATIENT);
  for (const call of calls) ({ index } = await session.propose(send(call, "call"), PATIENT));
  for (const peer of supervisor.peers) {
    await peer.query(null, { consistency: "local", minIndex: index, ...PATIENT });
    if (snapshots.includes(peer.id)) await peer.snapshot();
  }
  return place;
}

async function stateOf(module: string, place: Place, upgrade?: UpgradeOptions) {
  await using box = await replicate<typeof Box>(module, { ...place, upgrade });
  await expectEqualPeers(box.supervisor);
  return await box.object.all();
}

function refusal(text: string, code: RaftError["code"] = "ERR_MACHINE_MODULE") {
  return expect.objectContaining({ code, message: expect.stringContaining(text) });
}

/** The entry that the error of a hanging call names. */
async function hangingEntry(opening: Promise<unknown>): Promise<number> {
  const error = (await opening.catch((thrown) => thrown)) as RaftError;
  expect(error).toEqual(refusal("upgrade.skipEntries", "ERR_MACHINE_STUCK"));
  return Number(/add (\d+) to/.exec(error.message)?.[1]);
}

describe("a directory that was stopped", () => {
  test("opens with the class given directly", () =>
    checkLedger(unverified(unpackAside(STOPPED)), "stopped", LedgerClass));

  test("opens as the first of several directories", () =>
    checkLedger({ directories: [unpackAside(STOPPED), newDirectory(), newDirectory()] }, "stopped", LedgerClass));

  test("keeps every kind of value in a field, an entry and a key, and a read finds it unchanged", async () => {
    const keys = ["", "a\t\n€𝄞", 0, -1.5, Number.NaN, Number.NEGATIVE_INFINITY, 2n ** 70n, 7n, true, null, undefined];
    const nested = (depth: number): unknown => (depth === 0 ? 1 : [nested(depth - 1)]);
    const values = [
      ...keys,
      ...["!removed", "@1,2", "x".repeat(50_000), new Date(5), new Date(Number.NaN), nested(240), [], {}],
      ...[new Uint8Array([1, 2]), new Uint8Array(), new Float32Array([1.5]), new BigInt64Array([-1n])],
      { $: "ref", of: 1, b: undefined, 2: 2, 1: 1, "\0": "Map" },
      [undefined, new Set(["a", 1n]), new Map(Array.from({ length: 200 }, (_, at) => [at, { at }]))],
      new Map<unknown, unknown>([[1, new Map([[2n ** 70n, new Date(3)]])]]),
      new Set(keys),
      new Map(),
    ];
    const fields = Object.fromEntries(values.map((value, at) => [`f${at}`, value]));
    const module = moduleOf(`${Object.keys(fields).join("; ")}; map = new Map();`);
    const map = new Map(values.map((value, at) => [at < keys.length ? keys[at] : `${at}`, value]));
    const calls = [
      Object.entries(fields).map((entry) => ["set", ...entry]),
      Array.from(map, (entry) => ["put", ...entry]),
    ];
    const place = await writeOld(module, calls, ["p1"], alone());
    await using box = await replicate<typeof Box>(module, place);
    const state = await box.object.all();
    expect(state).toStrictEqual({ ...fields, map });
    expect([...(state["map"] as typeof map).keys()]).toEqual([...map.keys()]);
    await box.object.put("last", 1);
    await box.stop();
    expect(await stateOf(module, place)).toStrictEqual({ ...fields, map: map.set("last", 1) });
  });

  test("keeps the positions of events after the oldest were dropped", async () => {
    await using box = await replicate<typeof Box>(BOX, await writeOld(BOX, [["announce", 10_005]], ["p1"], alone()));
    await expect(box.events({ after: 4 }).next()).rejects.toEqual(refusal("oldest one is 6", "ERR_COMPACTED"));
    expect((await box.events({ after: 5 }).next()).value).toMatchObject({ event: 6, position: 6 });
    await box.object.announce(1);
    expect((await box.events({ after: 10_005 }).next()).value).toMatchObject({ event: 1, position: 10_006 });
  });

  test("is migrated by a class of a higher version", async () => {
    const place = await writeOld(BOX, [["set", "value", 3]], ["p1"], alone());
    const next = moduleOf("static version = 1; twice; migrate(from, old) { this.twice = [from, 2 * old.value]; }");
    expect(await stateOf(next, place)).toEqual({ twice: [0, 6] });
  });

  test("without an object gives a new one", async () => {
    const directory = newDirectory();
    {
      await using supervisor = await Supervisor.start({ directory, machine: oldMachine(BOX), peers: 1 });
      await supervisor.query(null, PATIENT);
      await supervisor.peer("p1").snapshot();
    }
    await using box = await replicate<typeof Box>(moduleOf("static version = 2; value = 1;"), { directory, peers: 1 });
    expect(await box.object.all()).toEqual({ value: 1 });
  });

  test("has one state afterwards, though its peers had different ones", async () => {
    const methods = `${METHODS} draw() { this.map.set(threadId, 1); }`;
    const module = moduleOf(undefined, methods, `import { threadId } from "node:worker_threads";`);
    const { directory } = await writeOld(module, [["draw"]]);
    expect((await stateOf(module, { directory }))["map"]).toHaveProperty("size", 1);
  });
});

describe("a directory with calls in its log", () => {
  test("needs `upgrade.module` if the class is given directly", async () => {
    const place = unverified(unpackAside(KILLED));
    await expect(replicate(LedgerClass, place)).rejects.toEqual(refusal("`upgrade.module`"));
    const missing = replicate(LedgerClass, { ...place, upgrade: { module: join(place.directory, "none.js") } });
    await expect(missing).rejects.toEqual(refusal("`upgrade.module`"));
    await checkLedger({ ...place, upgrade: { module: LEDGER } }, "killed", LedgerClass);
  });

  test.each([[{ argument: ARGUMENT }], [{ ignoreCodeHash: true }]])(
    "refuses another argument, and opens with %o",
    async (upgrade) => {
      const options = { ...unverified(unpackAside(KILLED)), argument: "other" };
      await expect(replicate<typeof Ledger>(LEDGER, options)).rejects.toEqual(refusal("`upgrade.ignoreCodeHash`"));
      await checkLedger({ ...options, upgrade }, "killed");
    },
  );

  test("is not replayed by a class that would drop data, even with `ignoreCodeHash`", async () => {
    const place = await writeOld(BOX, [["set", "value", 1]], ["p1"], alone());
    await writeOld(BOX, [["put", "a", 2]], [], place);
    const upgrade = { ignoreCodeHash: true };
    const misfits = {
      'the field "value"': moduleOf("map = new Map();"),
      "is of version 1": moduleOf("static version = 1; value; map = new Map(); migrate() {}"),
      "no method put": moduleOf(undefined, "all() {}"),
    };
    for (const [why, module] of Object.entries(misfits)) {
      await expect(stateOf(module, place, upgrade)).rejects.toEqual(refusal(why));
    }
    const state = await stateOf(moduleOf("value; map = new Map(); more = 3;"), place, upgrade);
    expect(state).toEqual({ value: 1, map: new Map([["a", 2]]), more: 3 });
  });

  test.each([[false], [true]])("replays a `migrate`, with ignoreCodeHash %s", async (ignoreCodeHash) => {
    const members = "static version = 1; map = new Map(); migrate(from, old) { this.map.set(from, old.value); }";
    const place = await writeOld(BOX, [["set", "value", 1]], ["p1"], alone());
    await writeOld(moduleOf(members), [["put", "a", 2]], [], place);
    const state = await stateOf(moduleOf(ignoreCodeHash ? `${members} ` : members), place, { ignoreCodeHash });
    expect(state).toEqual({ map: new Map<unknown, unknown>().set(0, 1).set("a", 2) });
  });

  test("refuses again the calls that the old rules refused", async () => {
    const methods = `${METHODS} push() { this.value.push(2); } odd() { this.map.set(1, 1); return () => {}; }`;
    const module = moduleOf("value = [1]; map = new Map();", methods);
    const place = await writeOld(module, [[["push"], ["odd"], ["set", "unknown", 1], ["put", 2, 2]]], [], alone());
    expect(await stateOf(module, place)).toEqual({ value: [1], map: new Map([[2, 2]]) });
  });

  test("names a call that hangs, and opens without it", async () => {
    const options = { ...unverified(unpackAside("spinner-killed.1e97b49.tar.br")), stuckMs: 1_000 };
    const skipEntries = [await hangingEntry(replicate(SPINNER, options))];
    await using spinner = await replicate<typeof Spinner>(SPINNER, { ...options, upgrade: { skipEntries } });
    expect(await spinner.object.all()).toEqual(["a", "b"]);
  });

  test("stays usable for the old version after an attempt has failed", async () => {
    const place = await writeOld(BOX, [["put", 1, 1]]);
    await writeOld(BOX, [["put", 2, 2]], [], place);
    const changed = moduleOf("value; map = new Map(); ");
    await expect(stateOf(changed, place)).rejects.toEqual(refusal("have changed"));
    await writeOld(BOX, [["put", 3, 3]], undefined, place);
    expect((await stateOf(changed, place))["map"]).toHaveProperty("size", 3);
  });
});

describe("an upgrade that is interrupted", () => {
  const STATE = { value: 1, map: new Map() };

  test.each(isSoak() ? ["p1", "p3"] : ["p1"])("is repeated if only %s has the last snapshot", async (peer) => {
    expect(await stateOf(BOX, await writeOld(BOX, [["set", "value", 1]], [peer]))).toEqual(STATE);
  });

  const MAJORITIES = [
    ["p2", "p3"],
    ["p1", "p2"],
  ];

  test.each(isSoak() ? MAJORITIES : MAJORITIES.slice(0, 1))(
    "needs no old class if %s and %s have it",
    async (...peers) => {
      const place = await writeOld(BOX, [["set", "value", 1]], peers);
      expect(await stateOf(moduleOf("value; map; "), place)).toEqual(STATE);
      expect(readdirSync(place.directory).sort()).toEqual(["cluster.json", "object@format", "p1", "p2", "p3"]);
    },
  );

  test("repeats a rebuild that has left a peer without its store", async () => {
    const place = await writeOld(BOX, [["set", "value", 1]], ["p1", "p2"]);
    const { directory } = place;
    const { cluster } = JSON.parse(readFileSync(join(directory, "cluster.json"), "utf8"));
    writeMarker(directory, { cluster, format: 1, rebuilding: ["p3"] });
    renameSync(join(directory, "p3"), join(directory, "p3.lost-1"));
    expect(await stateOf(BOX, { directory })).toEqual(STATE);
    expect(readMarker(directory, cluster)).toEqual({ cluster, format: STORE_FORMAT });
  });
});

describe("a directory of the present format", () => {
  test.each([
    ["new", async () => ({ directory: newDirectory() }), "is upgraded already"],
    ["upgraded", () => writeOld(BOX, [], ["p1"], alone()), "was written by version"],
  ])("that is %s rejects old commands, and the old machine refuses it", async (_, make, reason) => {
    const place = await make();
    {
      await using box = await replicate<typeof Box>(BOX, place);
      for (const command of [{ begin: "code" }, ["set", "value", 2], [["all"]], null]) {
        await expect(box.supervisor.propose(command)).rejects.toThrow("not a command of the object store");
      }
      await box.object.set("value", 1);
    }
    // The peers may fail only after the start. Unlike a command, a watch then rejects without waiting for them.
    const watchOld = async () => {
      await using supervisor = await Supervisor.start({ ...place, machine: oldMachine(BOX), snapshotEvery: 0 });
      await supervisor.watch(null).next();
    };
    await expect(watchOld()).rejects.toEqual(refusal(reason));
    expect(await stateOf(BOX, place)).toHaveProperty("value", 1);
    rmSync(join(place.directory, "object@format"));
    expect(await stateOf(BOX, place)).toHaveProperty("value", 1);
  });
});

test.each([
  ["in memory", undefined, false],
  ["in memory, with a snapshot", undefined, true],
  ["durable", durableKeyValueMap, false],
])("the directory of another state machine is refused and left intact: %s", async (_, machine, hasSnapshot) => {
  const options = alone();
  {
    await using supervisor = await Supervisor.start({ ...options, machine });
    await supervisor.propose({ op: "set", key: "a", value: "b" }, PATIENT);
    if (hasSnapshot) await supervisor.peer("p1").snapshot();
  }
  await expect(replicate(BOX, options)).rejects.toThrow("was written by another state machine");
  await expect(open({ Thing: class {} }, options)).rejects.toThrow("was written by another state machine");
  await using supervisor = await Supervisor.start({ ...options, machine });
  expect(await supervisor.query({ op: "get", key: "a" }, PATIENT)).toBe("b");
});

test("another state machine on the directory of objects gets the advice to use open", async () => {
  const options = alone();
  await (await replicate(BOX, options)).stop();
  await expect(Supervisor.start(options)).rejects.toThrow("it holds objects, so use open() or replicate()");
});

describe("a prefix in etcd", () => {
  async function startStored() {
    const server = await startEtcd({ peers: 1, directory: unpackAside("objects-on-hosts.1e97b49.tar.br") });
    onTestFinished(() => server.stop());
    return (prefix: string) => ({ hosts: server.hosts, prefix });
  }

  test("that was stopped opens with the class given directly, and then rejects old commands and hosts", async () => {
    const etcd = (await startStored())(OBJECT_PREFIXES.stopped);
    {
      await using ledger = await replicate(LedgerClass, { etcd });
      await expect(ledger.host.propose(["mark", 1])).rejects.toThrow("not a command of the object store");
      const old = Host.start({ etcd, machine: oldMachine(LEDGER.href, ARGUMENT) });
      await expect(old).rejects.toEqual(refusal("a newer version"));
    }
    await checkLedger({ etcd }, "stopped", LedgerClass);
  });

  test("that was killed is upgraded by hosts that start together", async () => {
    const etcd = (await startStored())(OBJECT_PREFIXES.killed);
    const ledgers = [1, 2, 3].map(() => replicate<typeof Ledger>(LEDGER, { etcd, argument: ARGUMENT }));
    for (const opening of ledgers) onTestFinished(async () => (await opening).stop());
    for (const ledger of await Promise.all(ledgers)) await expectLedger(ledger, "killed");
  });

  test("that was killed says what it needs", async () => {
    const etcd = (await startStored())(OBJECT_PREFIXES.killed);
    await expect(replicate(LedgerClass, { etcd })).rejects.toEqual(refusal("`upgrade.module`"));
    await expect(replicate(LEDGER, { etcd })).rejects.toEqual(refusal("`upgrade.ignoreCodeHash`"));
    await checkLedger({ etcd, upgrade: { module: LEDGER, ignoreCodeHash: true } }, "killed", LedgerClass);
  });

  test("names a call that hangs, and opens without it", async () => {
    const options = { etcd: (await startStored())(OBJECT_PREFIXES.hanging), stuckMs: 1_000 };
    const skipEntries = [await hangingEntry(replicate(SPINNER, options))];
    await using spinner = await replicate<typeof Spinner>(SPINNER, { ...options, upgrade: { skipEntries } });
    expect(await spinner.object.all()).toEqual(["a", "b"]);
  });

  test("is upgraded after a move in either direction", async () => {
    const at = await startStored();
    const place = alone();
    await moveFromEtcd(at(OBJECT_PREFIXES.stopped), place.directory, { peers: 1 });
    await checkLedger(place, "stopped", LedgerClass);
    await moveToEtcd(unpackAside(KILLED), at("moved/"));
    await checkLedger({ etcd: at("moved/") }, "killed");
  });
});

test.each([
  [true, "upgrade: expected an object"],
  [{ ignoreCodehash: true }, "did you mean ignoreCodeHash?"],
  [{ ignoreCodeHash: 1 }, "upgrade.ignoreCodeHash: expected true or false"],
  [{ skipEntries: 3 }, "upgrade.skipEntries: expected"],
  [{ skipEntries: [0] }, "upgrade.skipEntries[0]: expected the index"],
  [{ module: LedgerClass }, "upgrade.module: expected"],
  [{ argument: () => {} }, "upgrade.argument: expected"],
  [[], "upgrade: expected an object"],
])("the option upgrade: %o is refused", async (upgrade, text) => {
  const opening = replicate(BOX, { upgrade: upgrade as UpgradeOptions });
  await expect(opening).rejects.toEqual(refusal(text, "ERR_INVALID_OPTION"));
});
