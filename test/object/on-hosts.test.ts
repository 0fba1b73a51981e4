import { expect, onTestFinished, test } from "vitest";
import { startEtcd } from "../../src/etcd/index.ts";
import { replicate } from "../../src/object/replicate.ts";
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
  await expect(replicate(broken, { etcd })).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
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
