import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import type { Engine } from "../../../src/cluster/client/engine.ts";
import { replicate } from "../../../src/index.ts";
import { pack } from "../../../src/machine/codec/codec.ts";
import { packSessionCommand } from "../../../src/machine/sessions.ts";
import { EntryKind, packEntries } from "../../../src/raft/entry.ts";
import { type Etcd, startEtcd } from "../../../src/services/etcd/index.ts";
import { type EtcdOptions, Host, moveFromEtcd, moveToEtcd } from "../../../src/services/hosts/index.ts";
import { encodeBatch, encodeJson } from "../../../src/services/hosts/layout.ts";
import type { PrefixClient } from "../../../src/services/hosts/log/stored-log.ts";
import { at } from "../../../src/services/hosts/moving/move.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";
import type Diary from "./fixtures/diary.ts";

const machine = { module: new URL("./fixtures/stamps.ts", import.meta.url) };
const GUARD = { cluster: "c", code: null, former: [], isClosing: false, by: "h" };

describe("a move from etcd", () => {
  let folder: string;
  let server: Etcd;
  let names = 0;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), "flotilla-move-"));
    server = await startEtcd({ peers: 1 });
  });
  afterAll(async () => {
    await server.stop();
    await rm(folder, { recursive: true, force: true });
  });

  const newPrefix = (): EtcdOptions => ({ hosts: server.hosts, prefix: `${++names}/` });
  const newDirectory = () => join(folder, `${++names}`);
  const within = <Result>(etcd: EtcdOptions, act: (place: PrefixClient) => Promise<Result>) =>
    at(etcd, new AbortController().signal, act);
  const stamps = (engine: Engine) => engine.query<unknown[]>("all", PATIENT);

  /** Copies the keys of running hosts, in their order: what is left when the hosts are killed and their leases have expired. */
  async function asIfKilled(etcd: EtcdOptions): Promise<EtcdOptions> {
    const copy = newPrefix();
    await within(etcd, async ({ requests, layout }) => {
      const { kvs } = await requests.call("Range", layout.everything);
      for (const { key, value, lease } of [...kvs].sort((one, other) => one.mod_revision - other.mod_revision)) {
        if (lease === 0n) await requests.call("Put", { key: copy.prefix + key.slice(layout.prefix.length), value });
      }
    });
    return copy;
  }

  async function movedBack(etcd: EtcdOptions, directory = newDirectory()): Promise<Supervisor> {
    await moveFromEtcd(etcd, directory, { peers: 1 });
    return Supervisor.start({ directory, machine, peers: 1 });
  }

  it("creates the peers that are asked for", async () => {
    const etcd = newPrefix();
    const host = await Host.start({ etcd, machine });
    await host.propose("a", PATIENT);
    const expected = await stamps(host);
    await host.stop();
    const directory = newDirectory();
    expect((await moveFromEtcd(etcd, directory, { peers: 1 })).peers).toEqual(["p1"]);
    await using supervisor = await Supervisor.start({ directory, machine, peers: 1 });
    expect(await stamps(supervisor)).toEqual(expected);
  });

  it.each(["no state", "a state"])("replays the log after %s as the hosts saw it", async (kind) => {
    const etcd = newPrefix();
    if (kind === "a state") {
      await using first = await Host.start({ etcd, machine });
      await first.propose("early", PATIENT);
    }
    await using host = await Host.start({ etcd, machine });
    const session = host.session();
    await session.propose("in a session", PATIENT);
    await Promise.all([1, 2, 3].map((number) => host.propose(number, PATIENT)));
    const before = await stamps(host);
    await using back = await movedBack(await asIfKilled(etcd));
    expect(await stamps(back)).toEqual(before);
    expect(before.length).toBeGreaterThanOrEqual(4);
    await back.propose("later", PATIENT);
    expect(await stamps(back)).toHaveLength(before.length + 1);
  });

  it("keeps a command in entry 1, also through further moves, and ignores an unfinished state", async () => {
    const etcd = newPrefix();
    await within(etcd, async ({ requests, layout }) => {
      const { header } = await requests.call("Put", { key: layout.guard, value: encodeJson(GUARD) });
      const generation = header?.revision ?? 0;
      // The order of the keys is not that of the log, the second time is earlier, and the keys do not record their sizes.
      for (const [name, time] of [
        ["b", 2_000],
        ["a", 1_000],
      ] as const) {
        const value = encodeBatch(time, [packEntries(EntryKind.command, [pack(name), pack(name)])]);
        const key = layout.batch(generation, name, 0, 0).replace(/\+0$/, "");
        await requests.call("Put", { key, value });
        await requests.call("Put", { key: layout.head, value: Buffer.from(key) });
      }
      await requests.call("Put", { key: layout.chunk(generation, 0), value: Buffer.from("half") });
    });
    const directory = newDirectory();
    const back = await movedBack(etcd, directory);
    const found = await stamps(back).finally(() => back.stop());
    expect(found).toMatchObject([..."bbaa"].map((command, nth) => ({ command, index: nth + 1, now: 2_000 })));
    await using host = await Host.start({ etcd, machine });
    expect(await stamps(host)).toEqual(found);

    const again = newPrefix();
    await moveToEtcd(directory, again);
    await using next = await Host.start({ etcd: again, machine });
    expect(await stamps(next)).toEqual(found);
    await next.propose("more", PATIENT);
    await using last = await movedBack(await asIfKilled(again));
    expect((await stamps(last)).slice(0, 4)).toEqual(found);
  });

  it("keeps sessions, so that a command which is sent again takes effect once", async () => {
    const entry = (session: number, sequence: number, acknowledged: number, command: Uint8Array) =>
      packSessionCommand({ session, sequence, acknowledged, owner: 7 }, command);
    const append = (etcd: EtcdOptions, entries: Uint8Array[]) =>
      within(etcd, async ({ requests, layout }) => {
        const [guard] = (await requests.call("Range", { key: layout.guard })).kvs;
        const value = encodeBatch(Date.now(), [packEntries(EntryKind.sessionCommand, entries)]);
        const key = layout.batch(guard?.mod_revision ?? 0, "h", 0, value.length);
        await requests.call("Put", { key, value });
        await requests.call("Put", { key: layout.head, value: Buffer.from(key) });
      });
    const [etcd, again, directory] = [newPrefix(), newPrefix(), newDirectory()];
    await within(etcd, ({ requests, layout }) => requests.call("Put", { key: layout.guard, value: encodeJson(GUARD) }));
    await append(etcd, [entry(0, 0, 3_600_000, new Uint8Array()), entry(1, 1, 1, pack("one"))]);
    await (await movedBack(etcd, directory)).stop();
    await moveToEtcd(directory, again);
    await append(again, [entry(1, 1, 1, pack("one")), entry(1, 2, 1, pack("two"))]);
    await using back = await movedBack(again);
    expect(await stamps(back)).toMatchObject([{ command: "one", index: 2 }, { command: "two" }]);
  });

  it("takes an object without a snapshot", async () => {
    const module = new URL("./fixtures/diary.ts", import.meta.url);
    const etcd = newPrefix();
    await using hosted = await replicate<typeof Diary>(module, { etcd });
    const written = [await hosted.object.write(), await hosted.object.write()];
    const directory = newDirectory();
    await moveFromEtcd(await asIfKilled(etcd), directory);
    await using back = await replicate<typeof Diary>(module, { directory });
    expect(await back.object.read()).toEqual(written);
  });

  it("waits for the lease of a killed host, and takes a log without commands", async () => {
    const etcd = newPrefix();
    await within(etcd, async ({ requests, layout }) => {
      await requests.call("Put", { key: layout.guard, value: encodeJson(GUARD) });
      const { ID: lease } = await requests.call("LeaseGrant", { TTL: 2 });
      await requests.call("Put", { key: layout.host("killed"), lease });
    });
    await using back = await movedBack(etcd);
    await back.propose("first", PATIENT);
    expect(await stamps(back)).toMatchObject([{ command: "first" }]);
  });

  it("refuses an empty prefix, and one that a move has not filled", async () => {
    const etcd = newPrefix();
    const refusal = (text: string) => ({ code: "ERR_INVALID_OPTION", message: expect.stringContaining(text) });
    expect(await raftError(moveFromEtcd(etcd, newDirectory()))).toMatchObject(refusal(`"${etcd.prefix}"`));
    await within(etcd, ({ requests, layout }) =>
      requests.call("Put", { key: layout.guard, value: encodeJson({ ...GUARD, isFilling: true }) }),
    );
    expect(await raftError(moveFromEtcd(etcd, newDirectory()))).toMatchObject(refusal("is unfinished"));
  });
});
