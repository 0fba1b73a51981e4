import { expect, test } from "vitest";
import { open } from "../../../src/index.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { decodeJson, encodeJson, type Guard, PREFIX_FORMAT } from "../../../src/services/hosts/layout.ts";
import { at } from "../../../src/services/hosts/moving/move.ts";
import type { EtcdOptions } from "../../../src/services/hosts/options.ts";

const { signal } = new AbortController();

class Counter {
  count = 0;
  add(): number {
    return ++this.count;
  }
}

/** The keys of a prefix, except those that expire. */
const valuesAt = (etcd: EtcdOptions) =>
  at(etcd, signal, async ({ requests, layout }) => {
    const { kvs } = await requests.call("Range", layout.everything);
    return kvs.filter(({ lease }) => !Number(lease));
  });

/** Gives the guard a format. @returns the one that it had. */
const swapFormat = (etcd: EtcdOptions, format: number) =>
  at(etcd, signal, async ({ requests, layout: { guard: key } }) => {
    const guard = decodeJson<Guard>(key, (await requests.call("Range", { key })).kvs[0]?.value ?? Buffer.of());
    const changed: Guard = { ...guard, format };
    await requests.call("Put", { key, value: encodeJson(changed) });
    return guard.format;
  });

test("only a start of objects that may write raises the format of a prefix", async () => {
  await using server = await startEtcd({ peers: 1 });
  const etcd = { hosts: server.hosts, prefix: "counters/" };
  const add = async () => {
    await using app = await open({ Counter }, { etcd });
    return await app.Counter.get("a").add();
  };
  await add();
  await swapFormat(etcd, 1);
  const before = await valuesAt(etcd);
  await expect(open({ Counter }, { etcd, readOnly: true })).rejects.toMatchObject({
    code: "ERR_READ_ONLY",
    message: expect.stringContaining("has format 1, and readOnly: true does not upgrade"),
  });
  expect(await valuesAt(etcd)).toEqual(before);
  expect(await add()).toBe(2);
  expect(await swapFormat(etcd, PREFIX_FORMAT)).toBe(PREFIX_FORMAT);
});
