import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import type { Engine } from "../../../src/cluster/client/engine.ts";
import { type Etcd, startEtcd } from "../../../src/services/etcd/index.ts";
import { type EtcdOptions, Host, moveFromEtcd, moveToEtcd } from "../../../src/services/hosts/index.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";
import { EtcdClient } from "../etcd/client.ts";

describe("a move", () => {
  let folder: string;
  let server: Etcd;
  let etcd: EtcdOptions;

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), "flotilla-move-"));
    server = await startEtcd({ peers: 1 });
    etcd = { hosts: server.hosts, prefix: "moved/" };
  });
  afterEach(async () => {
    await server.stop();
    await rm(folder, { recursive: true, force: true });
  });

  const append = (engine: Engine, value: string) => engine.propose({ op: "append", key: "text", value }, PATIENT);
  const text = (engine: Engine) => engine.query({ op: "get", key: "text" }, PATIENT);
  const startHost = async () => {
    const host = await Host.start({ etcd });
    onTestFinished(() => host.stop());
    return host;
  };

  it.each([
    ["its log", 0],
    ["its state and its log", 10],
  ])("takes a cluster to etcd with %s, and back", async (_what, snapshotEvery) => {
    const directory = join(folder, "data");
    const supervisor = await Supervisor.start({ directory, snapshotEvery });
    for (let count = 0; count < 25; count++) await append(supervisor, `${count},`);
    const { index } = await append(supervisor, "last");
    expect(await raftError(moveToEtcd(directory, etcd))).toMatchObject({ code: "ERR_DIRECTORY_IN_USE" });
    await supervisor.stop();

    const moved = await moveToEtcd(directory, etcd);
    expect(moved.lastIndex).toBe(index);
    const host = await startHost();
    expect(host.cluster).toBe(moved.cluster);
    expect(await text(host)).toMatch(/^0,1,.*24,last$/);
    expect((await append(host, " more")).index).toBeGreaterThan(index);
    const after = await text(host);
    await host.stop();

    await moveFromEtcd(etcd, join(folder, "back"));
    const back = await Supervisor.start({ directory: join(folder, "back") });
    try {
      expect(await text(back)).toBe(after);
      await append(back, "!");
    } finally {
      await back.stop();
    }
  });

  it("is refused while a host renews its lease", async () => {
    const host = await startHost();
    expect(await raftError(moveFromEtcd(etcd, join(folder, "back")))).toMatchObject({
      message: expect.stringContaining("1 hosts are up"),
    });
    await host.stop();
  });

  it("refuses a prefix with other keys, and replaces what an interrupted move has left", async () => {
    const directory = join(folder, "data");
    expect(await raftError(moveToEtcd(directory, etcd))).toMatchObject({
      message: `${directory} is not a cluster's directory`,
    });
    const supervisor = await Supervisor.start({ directory, peers: 1 });
    await append(supervisor, "a");
    await supervisor.stop();
    const client = new EtcdClient(server.hosts[0] ?? "");
    onTestFinished(() => client.close());
    await client.put("moved/x", "1");
    expect(await raftError(moveToEtcd(directory, etcd))).toMatchObject({
      code: "ERR_INVALID_OPTION",
      message: expect.stringContaining("found the key moved/x"),
    });

    const other = { ...etcd, prefix: "other/" };
    const left = { format: 1, cluster: "x", code: null, former: [], isClosing: false, by: "move", isFilling: true };
    await client.put("other/log/guard", JSON.stringify(left));
    await client.put("other/state/00000000000000/00000000000000", "rest");
    expect(await raftError(Host.start({ etcd: other }))).toMatchObject({
      message: expect.stringContaining("a directory is being moved there"),
    });
    await moveToEtcd(directory, other);
    const host = await Host.start({ etcd: other });
    expect(await text(host)).toBe("a");
    await host.stop();
    expect(await raftError(moveToEtcd(directory, other))).toMatchObject({ code: "ERR_INVALID_OPTION" });
  });
});
