import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { restore } from "../../../src/actors/app/backups.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { Host } from "../../../src/services/hosts/index.ts";
import { replicate } from "../../../src/services/object/replicate.ts";
import type Stock from "./fixtures/stock.ts";

const STOCK = new URL("./fixtures/stock.ts", import.meta.url);

async function etcdOptions() {
  const server = await startEtcd({ peers: 1 });
  onTestFinished(() => server.stop());
  return { hosts: server.hosts, prefix: "object/" };
}

test("several hosts share an object", async () => {
  const etcd = await etcdOptions();
  const one = await replicate<typeof Stock>(STOCK, { name: "one", etcd });
  onTestFinished(() => one.stop());
  const other = await replicate<typeof Stock>(STOCK, { name: "other", etcd });
  onTestFinished(() => other.stop());
  await Promise.all([one, other].flatMap(({ object }) => [1, 2, 3].map((count) => object.receive("bolt", count))));
  expect(await one.object.count("bolt")).toBe(12);
  expect(await other.object.count("bolt")).toBe(12);
  expect(one.host.cluster).toBe(other.host.cluster);
  const last = one.object.receive("bolt", 1);
  await one.stop();
  expect(await last).toBe(13);
});

test("a migrate that throws changes nothing, and after one that succeeds the old hosts get a clear error", async () => {
  const etcd = await etcdOptions();
  class Total {
    total = 0;
    add(count: number): number {
      this.total += count;
      return this.total;
    }
  }
  const migrating = (factor: () => number) =>
    class extends Total {
      static readonly version = 1;
      migrate(): void {
        this.total *= 10;
        this.total *= factor();
      }
    };
  await using old = await replicate(Total, { etcd });
  await old.object.add(1);
  const broken = migrating(() => JSON.parse("{"));
  await expect(replicate(broken, { etcd })).rejects.toThrow("migrate() from version 0 failed");
  expect(await old.object.add(1)).toBe(2);
  await using next = await replicate(
    migrating(() => 10),
    { etcd },
  );
  await expect(old.object.add(1)).rejects.toMatchObject({
    code: "ERR_MACHINE_MODULE",
    message: expect.stringContaining("written by version 1 of Total, and this is version 0"),
  });
  expect(await next.object.add(1)).toBe(201);
});

test("an object goes on after etcd was restored from a backup", async () => {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-on-hosts-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const start = async (name: string, port = 0) => {
    const started = await startEtcd({ peers: 1, directory: join(folder, name), port });
    onTestFinished(() => started.stop());
    return started;
  };
  const first = await start("first");
  const port = Number(first.hosts[0]?.split(":").at(-1));
  await using stock = await replicate<typeof Stock>(STOCK, { etcd: { hosts: first.hosts, prefix: "object/" } });
  await stock.object.receive("bolt", 1);
  await first.supervisor.backup(join(folder, "backup"));
  for (let calls = 0; calls < 3; calls++) await stock.object.receive("bolt", 10);
  await first.stop();
  await restore(join(folder, "backup"), join(folder, "restored"));
  await start("restored", port);
  await vi.waitFor(() => stock.with({ timeoutMs: 2_000 }).receive("nut", 1), 90_000);
  expect(await stock.with({ timeoutMs: 60_000 }).count("bolt")).toBe(1);
});

test("the prefix of another state machine is refused, and stays that machine's", async () => {
  const etcd = await etcdOptions();
  const owner = await Host.start({ etcd });
  await owner.propose({ op: "put", key: "key", value: "mine" });
  await owner.stop();
  await expect(replicate(STOCK, { etcd })).rejects.toThrow("give the object a prefix of its own");
  await using again = await Host.start({ etcd });
  expect(await again.query({ op: "get", key: "key" })).toBe("mine");
});
