import { describe, expect, it } from "vitest";
import { admitKinds } from "../../../src/cluster/deploy/kind-check.ts";
import { OBJECT_VERSIONS } from "../../../src/machine/offers.ts";
import type { StateMachineKind } from "../../../src/machine/release/kinds.ts";
import { MemoryDisk, MemoryStore } from "../../../src/storage/memory.ts";
import { CLIENT, onePeer, propose } from "../../actors/fixtures/one-peer.ts";

const ALL: readonly StateMachineKind[] = ["map", "durable-map", "objects", "etcd", "own"];
const PUT = { op: "put", key: "a", value: 1 };
const ETCD_PUT = ["Put", new Uint8Array(2), ""];

function open(disk: MemoryDisk): MemoryStore {
  const identity = { cluster: "c", peer: "a", store: "s" };
  return MemoryStore.open({ disk, identity, configuration: { voters: ["a"] }, born: false });
}

/** Appends commands to the log. @param version if given, a snapshot of this version follows. */
function write(disk: MemoryDisk, commands: readonly unknown[], version?: number): MemoryDisk {
  const machine = { durable: true, version: version ?? 0, apply: () => {}, query: () => {} } as const;
  const { driver } = onePeer(machine, ["a"], disk);
  driver.iterate();
  if (commands.length > 0) driver.request(CLIENT, propose(1, ...commands));
  driver.iterate();
  if (version !== undefined) driver.requestSnapshot();
  driver.iterate();
  return disk;
}

function admits(disk: MemoryDisk, ...kinds: StateMachineKind[]): boolean {
  try {
    const store = open(disk);
    if (admitKinds(store, kinds, "data/p1")) store.saveMachineKinds(kinds);
    return true;
  } catch (error) {
    expect(error).toMatchObject({ code: "ERR_MACHINE_MODULE" });
    return false;
  }
}

const admitted = (disk: MemoryDisk) => ALL.filter((kind) => admits(disk, kind));

describe("a store that has recorded its kind", () => {
  it.each(ALL)("admits only %s once it has a command", (kind) => {
    const disk = new MemoryDisk();
    admits(disk, kind);
    expect(admitted(write(disk, [PUT]))).toEqual([kind]);
  });

  it("admits any kind before its first command, and keeps the last", () => {
    const disk = new MemoryDisk();
    admits(disk, "map");
    expect(admitted(write(disk, []))).toEqual(ALL);
    expect(admitted(write(disk, [1]))).toEqual(["own"]);
  });

  it("can pass from the map to a machine that wraps it, and on to one that does not", () => {
    const disk = new MemoryDisk();
    admits(disk, "map");
    write(disk, [PUT]);
    expect([admits(disk, "own"), admits(disk, "own", "map"), admits(disk, "own")]).toEqual([false, true, true]);
  });
});

describe("a store from a version that recorded no kind", () => {
  it.each<[string, unknown[], StateMachineKind[]]>([
    ["the map's commands", [PUT], ["map", "durable-map", "objects", "own"]],
    ["a mistake before the map's commands", ["oops", PUT], ["map", "durable-map", "objects", "own"]],
    ["etcd's requests", [ETCD_PUT, [ETCD_PUT, ETCD_PUT]], ["etcd"]],
    ["other commands", [1, null, { op: "add" }, ["set", new Uint8Array(2), ""]], ["objects", "own"]],
    ["the commands of two kinds", [PUT, ETCD_PUT], [...ALL]],
  ])("with %s admits those that may have written them, and records no guess", (_, commands, kinds) => {
    const disk = write(new MemoryDisk(), commands);
    expect(admitted(disk)).toEqual(kinds);
    expect(open(disk).readMachineKinds()).toBeUndefined();
  });

  it("admits the map if only mistakes follow its snapshot", () => {
    const disk = write(write(new MemoryDisk(), [PUT], 0), ["oops"]);
    expect(admits(disk, "durable-map")).toBe(true);
  });

  it("is known to hold objects by its version", () => {
    const disk = write(new MemoryDisk(), [[1]], OBJECT_VERSIONS + 2);
    expect(() => admitKinds(open(disk), ["etcd"], "data/p1")).toThrow(
      "data/p1 was written by another state machine: the store of replicated objects, not etcd's state machine. " +
        "Its data is unchanged; it holds objects, so use open() or replicate(), or choose another directory",
    );
  });
});
