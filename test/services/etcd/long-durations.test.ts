import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { limitsOf } from "../../../src/services/etcd/limits.ts";
import { EtcdClient } from "./client.ts";

const YEAR_MS = 365 * 86_400_000;

test.each([YEAR_MS, Number.POSITIVE_INFINITY])(
  "limits of %d ms and a deadline of a year overflow no timer",
  async (ms) => {
    const emitWarning = vi.spyOn(process, "emitWarning");
    onTestFinished(() => emitWarning.mockRestore());
    const etcd = await startEtcd({ peers: 1, limits: { watchProgressNotifyMs: ms, requestTimeoutMs: ms } });
    onTestFinished(() => etcd.stop());
    const headers = { "grpc-timeout": "8760H" };
    const client = new EtcdClient(etcd.hosts[0] ?? "", headers);
    onTestFinished(() => client.close());

    const watch = client.stream("Watch", "Watch");
    watch.send({ create_request: { key: Buffer.from("a"), progress_notify: true } });
    expect(await watch.next()).toMatchObject({ created: true });
    // A timer that has overflowed fires first.
    await delay(20);
    const body = JSON.stringify({ key: btoa("a") });
    const put = await fetch(`${etcd.hosts[0]}/v3/kv/put`, { method: "POST", headers, body });
    expect(await put.json()).toMatchObject({ header: { revision: "2" } });
    expect((await watch.next()).events).toHaveLength(1);
    watch.end();
    expect(emitWarning).not.toHaveBeenCalledWith(expect.anything(), "TimeoutOverflowWarning");
  },
);

test("a progress interval of 0 is the default, as in etcd", () => {
  expect(limitsOf({ watchProgressNotifyMs: 0 })).toEqual(limitsOf());
});
