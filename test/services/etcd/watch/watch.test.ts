import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { type Etcd, startEtcd } from "../../../../src/services/etcd/index.ts";
import { EtcdClient, type Replies, type Reply } from "../client.ts";

/** What the events of a response say. */
function eventsOf({ events }: Reply): string[] {
  return events.map(({ type, kv, prev_kv }: Reply) => {
    const before = prev_kv === null || prev_kv === undefined ? "" : ` after ${prev_kv.value}`;
    // The description that the test reads has Put for PUT.
    const name = type.toUpperCase();
    return `${name} ${kv.key}${name === "PUT" ? `=${kv.value}` : ""}${before}`;
  });
}

describe("a watch", () => {
  let etcd: Etcd;
  let client: EtcdClient;
  let watch: Replies;
  const create = (key: string, options: object = {}) =>
    watch.send({ create_request: { key: Buffer.from(key), ...options } });
  /** All keys that begin with a letter. */
  const all = { range_end: Buffer.from([0]) };

  beforeAll(async () => {
    etcd = await startEtcd({ peers: 3, limits: { maxRequestBytes: 100_000 } });
  });
  afterAll(() => etcd.stop());

  beforeEach(() => {
    client = new EtcdClient(etcd.hosts[0] ?? "");
    watch = client.stream("Watch", "Watch");
    return () => {
      watch.end();
      client.close();
    };
  });

  it("reports what changes from its creation on, all of a transaction at once", async () => {
    await client.put("a", "0");
    create("a", { ...all, prev_kv: true });
    const created = await watch.next();
    expect(created).toMatchObject({ created: true, canceled: false, watch_id: 0 });
    const [a, b] = [Buffer.from("a"), Buffer.from("b")];
    const success = [
      { request_put: { key: a, value: Buffer.from("1") } },
      { request_put: { key: b, value: Buffer.from("2") } },
    ];
    await client.call("KV", "Txn", { success });
    await client.call("KV", "DeleteRange", { key: b });
    const changed = await watch.next();
    expect(eventsOf(changed)).toEqual(["PUT a=1 after 0", "PUT b=2"]);
    const deleted = await watch.next();
    expect(eventsOf(deleted)).toEqual(["DELETE b after 2"]);
    expect(deleted.events[0].kv).toMatchObject({
      version: 0,
      create_revision: 0,
      mod_revision: created.header.revision + 2,
    });
  });

  it("has an id that no earlier watch had, which the client may still cancel", async () => {
    const cancel = { cancel_request: { watch_id: 0 } };
    create("once");
    await watch.next();
    watch.send(cancel);
    expect(await watch.next()).toMatchObject({ canceled: true, watch_id: 0 });
    create("then");
    expect(await watch.next()).toMatchObject({ created: true, watch_id: 1 });
    watch.send(cancel);
    await client.put("then", "1");
    expect(eventsOf(await watch.next())).toEqual(["PUT then=1"]);
  });

  it("has the previous values when it joins others that do not want them", async () => {
    await client.put("joined", "1");
    create("other");
    await watch.next();
    // The others wait for events by now.
    await client.put("other", "1");
    await watch.next();
    create("joined", { prev_kv: true });
    await watch.next();
    await client.put("joined", "2");
    expect(eventsOf(await watch.next())).toEqual(["PUT joined=2 after 1"]);
  });

  it("reports what has changed since a revision", async () => {
    const { header } = await client.put("past/a", "1");
    await client.put("past/b", "1");
    await client.put("past/a", "2");
    create("past/a", { start_revision: header.revision });
    expect(await watch.next()).toMatchObject({ created: true });
    expect(eventsOf(await watch.next())).toEqual(["PUT past/a=1", "PUT past/a=2"]);
    await client.put("past/a", "3");
    expect(eventsOf(await watch.next())).toEqual(["PUT past/a=3"]);
  });

  it("begins with a revision that is still to come", async () => {
    const { header } = await client.put("future", "0");
    create("future", { start_revision: header.revision + 2 });
    await watch.next();
    await client.put("future", "1");
    await client.put("future", "2");
    expect(eventsOf(await watch.next())).toEqual(["PUT future=2"]);
  });

  it("leaves out what its filters name", async () => {
    create("filtered", { filters: [0] });
    await watch.next();
    await client.put("filtered", "1");
    await client.call("KV", "DeleteRange", { key: Buffer.from("filtered") });
    expect(eventsOf(await watch.next())).toEqual(["DELETE filtered"]);
  });

  it("ends when the client cancels it, and the others of the call go on", async () => {
    create("one");
    create("one");
    expect([(await watch.next()).watch_id, (await watch.next()).watch_id]).toEqual([0, 1]);
    watch.send({ cancel_request: { watch_id: 0 } });
    expect(await watch.next()).toMatchObject({ watch_id: 0, canceled: true, created: false });
    await client.put("one", "1");
    expect(await watch.next()).toMatchObject({ watch_id: 1 });
  });

  it("goes on when one of a range that begins with its key ends", async () => {
    create("both");
    create("both", { ...all });
    await watch.next();
    await watch.next();
    watch.send({ cancel_request: { watch_id: 1 } });
    await watch.next();
    await client.put("both", "1");
    expect(eventsOf(await watch.next())).toEqual(["PUT both=1"]);
  });

  it("ends with the connection, also when that ends before it has begun", async () => {
    const watchers = async () =>
      Number(/watcher_total (\d+)/.exec(await (await fetch(`${etcd.hosts[0]}/metrics`)).text())?.[1]);
    create("x");
    await watch.next();
    const hasty = client.stream("Watch", "Watch");
    hasty.send({ create_request: { key: Buffer.from("x") } });
    setImmediate(() => hasty.end());
    watch.end();
    await expect.poll(watchers, { timeout: 10_000 }).toBe(0);
  });

  it("is refused for an id that is taken, and for no keys", async () => {
    create("x", { watch_id: 7 });
    create("x", { watch_id: 7 });
    create("b", { range_end: Buffer.from("a") });
    expect(await watch.next()).toMatchObject({ watch_id: 7, created: true, canceled: false });
    expect(await watch.next()).toMatchObject({ watch_id: -1, created: true, canceled: true });
    expect(await watch.next()).toMatchObject({ watch_id: -1, cancel_reason: "mvcc: watcher range is empty" });
  });

  it("says which revision was compacted when it cannot deliver everything", async () => {
    const { header } = await client.put("old", "1");
    await client.put("old", "2");
    const compacted = header.revision + 1;
    await client.call("KV", "Compact", { revision: compacted, physical: true });
    create("old", { start_revision: header.revision });
    expect(await watch.next()).toMatchObject({ created: true, canceled: false });
    expect(await watch.next()).toMatchObject({ created: false, canceled: true, compact_revision: compacted });
  });

  it("divides what is longer than a request when the client allows it", async () => {
    const { header } = await client.put("long", "x".repeat(60_000));
    await client.put("long", "y".repeat(60_000));
    create("long", { start_revision: header.revision, fragment: true });
    await watch.next();
    expect(await watch.next()).toMatchObject({ fragment: true, events: [{}] });
    expect(await watch.next()).toMatchObject({ fragment: false, events: [{}] });
  });

  it("reports its progress, never ahead of its events", async () => {
    create("progress");
    await watch.next();
    for (let round = 0; round < 20; round++) {
      const { header } = await client.put("progress", String(round));
      watch.send({ progress_request: {} });
      expect(eventsOf(await watch.next())).toEqual([`PUT progress=${round}`]);
      const progress = await watch.next();
      expect(progress).toMatchObject({ watch_id: -1, events: [] });
      expect(progress.header.revision).toBeGreaterThanOrEqual(header.revision);
    }
  });
});
