import { randomBytes } from "node:crypto";
import { describe, expect, it, onTestFinished } from "vitest";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import { Host } from "../../../src/services/hosts/index.ts";
import { schedule } from "../../../src/services/object/methods/in-methods.ts";
import { open } from "../../../src/services/object/open.ts";
import { replicate } from "../../../src/services/object/replicate.ts";
import { EtcdServers, hasEtcd } from "./etcd-servers.ts";

const PATIENT = { timeoutMs: 60_000 };
const TOO_LARGE = { code: "ERR_STORAGE_FAILED", outcome: "not-applied", message: expect.stringMatching(/large/) };

class Counter {
  static readonly reads = ["get"] as const;
  count = 0;
  text = "";
  add(): number {
    return ++this.count;
  }
  get(): number {
    return this.count;
  }
  write(text: string): void {
    this.text = text;
  }
  repeat(): void {
    schedule(this, "add", { every: 100 });
  }
}

async function startEtcd(flag: string) {
  const servers = await EtcdServers.start(1, [flag]);
  onTestFinished(() => servers.stop());
  await servers.ready();
  return servers;
}

/** Writes other keys until etcd raises its alarm. @returns a function that makes room again. */
async function fill(servers: EtcdServers): Promise<() => Promise<void>> {
  const value = Buffer.alloc(900_000).toString("base64");
  for (let number = 0; ; number++) {
    const body = JSON.stringify({ key: btoa(`other/${number}`), value });
    const reply = await fetch(`${servers.hosts[0]}/v3/kv/put`, { method: "POST", body });
    if ((await reply.text()).includes("space exceeded")) break;
  }
  return async () => {
    const { header } = JSON.parse(await servers.ctl("del", "--prefix", "other/", "-w", "json"));
    await servers.ctl("compact", "--physical", String(header.revision));
    await servers.ctl("defrag");
    await servers.ctl("alarm", "disarm");
  };
}

describe.skipIf(!hasEtcd)("a full etcd", () => {
  it("answers reads with the committed state, while writes and timers wait for room", async () => {
    const quotaBytes = 16 << 20;
    const servers = await startEtcd(`--quota-backend-bytes=${quotaBytes}`);
    const etcd = { hosts: [...servers.hosts], prefix: "app/", quotaBytes };
    await using app = await open({ Counter }, { etcd });
    await using single = await replicate(Counter, { etcd: { ...etcd, prefix: "single/" } });
    await app.Counter.get("stock").add();
    await app.Counter.get("ticker").repeat();
    await single.object.add();
    const makeRoom = await fill(servers);

    const writes = [app.Counter.get("stock", PATIENT).add(), single.with(PATIENT).add()];
    const pipelined = app.Counter.get("stock", PATIENT).get();
    const impatient = app.Counter.get("stock").get();
    await expect(app.Counter.get("other", { timeoutMs: 500 }).add()).rejects.toThrow("within 500 ms");
    expect(await app.Counter.get("stock").get()).toBe(1);
    expect(await app.Counter.get("other").get()).toBe(0);
    expect(await single.object.get()).toBe(1);
    expect(await impatient).toBe(1);
    const ticks = await app.Counter.get("ticker").get();

    await makeRoom();
    expect(await Promise.all([...writes, pipelined])).toEqual([2, 2, 2]);
    await expect.poll(() => app.Counter.get("ticker").get(), { timeout: 60_000 }).toBeGreaterThan(ticks);
  }, 120_000);
});

describe.skipIf(!hasEtcd)("a command that etcd finds too large", () => {
  it("fails alone, in a session and as a call of an object", async () => {
    const servers = await startEtcd("--max-request-bytes=100000");
    const etcd = { hosts: [...servers.hosts], prefix: "map/" };
    await using host = await Host.start({ etcd });
    const kv = new KvClient(host);
    // etcd refuses the first size, and its gRPC layer the second.
    for (const bytes of [150_000, 900_000]) {
      const sizes = [1, 60_000, 60_000, bytes, 2, 3];
      const puts = await Promise.allSettled(sizes.map((size, at) => kv.put(`${bytes}/${at}`, "x".repeat(size))));
      expect(puts.filter(({ status }) => status === "rejected")).toMatchObject([{ reason: TOO_LARGE }]);
      const values = await Promise.all(sizes.map((_, at) => kv.get(`${bytes}/${at}`)));
      expect(values.map((entry) => (entry?.value as string | undefined)?.length)).toEqual([
        1,
        60_000,
        60_000,
        undefined,
        2,
        3,
      ]);
    }

    await using app = await open({ Counter }, { etcd: { ...etcd, prefix: "app/" } });
    const counter = app.Counter.get("one");
    for (const bytes of [150_000, 900_000]) {
      const before = await counter.get();
      const calls = await Promise.allSettled([counter.add(), counter.write("x".repeat(bytes)), counter.add()]);
      expect(calls).toMatchObject([{ value: before + 1 }, { reason: TOO_LARGE }, { value: before + 2 }]);
    }
  }, 120_000);
});

describe.skipIf(!hasEtcd)("a snapshot that etcd finds too large", () => {
  it("fails a purge, and is shown by health() while commands go on", async () => {
    const servers = await startEtcd("--max-request-bytes=100000");
    await using host = await Host.start({ etcd: { hosts: [...servers.hosts], prefix: "map/", compact: true } });
    const kv = new KvClient(host);
    for (const key of ["a", "b", "c"]) await kv.put(key, randomBytes(60_000));
    const message = expect.stringContaining("--max-request-bytes");
    const { signal } = new AbortController();
    const state = await host.purgeStep({ step: "begin" }, signal);
    if ("obstacle" in state) return expect.unreachable();
    const step = () => host.purgeStep(state, signal).catch((error: unknown) => error);
    await expect.poll(step, { timeout: 60_000 }).toMatchObject({ code: "ERR_STORAGE_FAILED", message });
    expect((await host.health(PATIENT)).problems).toMatchObject([{ code: "snapshot-failed", message }]);
    await kv.put("d", 1);
  }, 120_000);
});
