import { it, type TestContext } from "vitest";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { Members } from "../../../src/services/hosts/connection/members.ts";
import { Host } from "../../../src/services/hosts/index.ts";
import { Layout } from "../../../src/services/hosts/layout.ts";
import { PATIENT } from "../../actors/fixtures/cluster.ts";

const module = new URL("./fixtures/slow-snapshot.ts", import.meta.url);
const prefix = "test/";
const layout = new Layout(prefix);

/** Starts a host with one command, and records its events. */
async function start({ onTestFinished }: TestContext, options: { blockMs?: number }, stuckMs: number) {
  const etcd = await startEtcd({ peers: 1 });
  onTestFinished(() => etcd.stop());
  const host = await Host.start({ machine: { module, options }, stuckMs, etcd: { hosts: etcd.hosts, prefix } });
  onTestFinished(() => host.stop());
  await host.propose(5, PATIENT);
  const events = host.events();
  const types = (async () => {
    const seen: string[] = [];
    for await (const { type } of events) seen.push(type);
    return seen;
  })();
  return { etcd, host, types };
}

it.concurrent.for([
  { stuckMs: 60_000, locks: 1 },
  { stuckMs: 0, locks: 2 },
])("stores a snapshot() longer than a lease under $locks locks with stuckMs $stuckMs", async (given, context) => {
  const { etcd, host, types } = await start(context, { blockMs: 13_000 }, given.stuckMs);
  const settings = { prefix, credentials: undefined, auth: undefined, compact: false, quotaBytes: 2 ** 31 };
  const addresses = etcd.hosts.map((url) => new URL(url).host);
  const members = await Members.connect({ ...settings, addresses });
  context.onTestFinished(() => members.close());
  const locks = new Set<number>();
  const created = Promise.withResolvers<void>();
  const cancel = members.watch(
    0,
    { key: layout.lock },
    {
      onResponse({ events }) {
        created.resolve();
        for (const { kv } of events) if (kv?.create_revision) locks.add(kv.create_revision);
      },
      onEnd: created.reject,
    },
  );
  context.onTestFinished(cancel);
  await created.promise;
  await host.stop();
  context.expect(await types).toContain("snapshot");
  await context.expect.poll(() => locks.size).toBe(given.locks);
});

it("reports a snapshot() that throws as an event", async (context) => {
  const { host, types } = await start(context, {}, 60_000);
  await host.stop();
  context.expect(await types).toContain("snapshot-failed");
  context.expect(await types).not.toContain("crash");
});
