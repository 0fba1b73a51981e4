import { cp, mkdtemp, rm } from "node:fs/promises";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { Host } from "../../../src/services/hosts/index.ts";
import { isSoak } from "../../built/seed.ts";
import { EtcdServers, hasEtcd } from "./etcd-servers.ts";

/** Long enough for elections of etcd on a busy machine. */
const PATIENT = { timeoutMs: 60_000 } as const;

describe.skipIf(!hasEtcd)("hosts on an etcd of three members", () => {
  it("lose and double nothing while members are killed and stand still", async () => {
    const etcd = await EtcdServers.start();
    onTestFinished(() => etcd.stop());
    const start = async (name: string) => {
      const host = await Host.start({ name, etcd: { hosts: etcd.hosts, prefix: "test/", compact: true } });
      onTestFinished(() => host.stop());
      return host;
    };
    const hosts = [await start("one"), await start("two")] as const;
    let isOver = false;
    const client = async (host: Host, name: string): Promise<number> => {
      const session = host.session();
      let count = 0;
      while (!isOver) await session.propose({ op: "append", key: name, value: `${count++},` }, PATIENT);
      return count;
    };
    const clients = hosts.flatMap((host, at) => ["a", "b"].map((name) => client(host, `${name}${at}`)));
    // Two rounds pause or kill each member.
    const rounds = isSoak() ? 3 : 2;
    for (let member = 0; member < rounds; member++) {
      await etcd.pause(member);
      await new Promise((resolve) => setTimeout(resolve, 1_500));
      etcd.resume(member);
      await etcd.restart((member + 1) % 3);
      await new Promise((resolve) => setTimeout(resolve, 1_500));
    }
    isOver = true;
    const counts = await Promise.all(clients);
    const names = ["a0", "b0", "a1", "b1"];
    for (const [at, name] of names.entries()) {
      const expected = Array.from({ length: counts[at] ?? 0 }, (_, mark) => `${mark},`).join("");
      for (const host of hosts) expect(await host.query({ op: "get", key: name }, PATIENT)).toBe(expected);
    }
    expect(Math.min(...counts)).toBeGreaterThan(0);
  });

  it("detect that etcd was restored from a backup, and continue with that", async () => {
    const etcd = await EtcdServers.start(1);
    onTestFinished(() => etcd.stop());
    const host = await Host.start({ etcd: { hosts: etcd.hosts, prefix: "test/" } });
    onTestFinished(() => host.stop());
    const events = host.events();
    const append = (value: string) => host.propose({ op: "append", key: "text", value }, PATIENT);
    await append("before,");
    const backup = await mkdtemp(join(tmpdir(), "flotilla-etcd-backup-"));
    onTestFinished(() => rm(backup, { recursive: true, force: true }));
    await etcd.offline((folder) => cp(folder, backup, { recursive: true }));
    for (const value of ["lost,", "lost too,"]) await append(value);
    await etcd.offline(async (folder) => {
      await rm(folder, { recursive: true });
      await cp(backup, folder, { recursive: true });
    });
    for await (const event of events) {
      if (event.type !== "crash") continue;
      expect(event.error).toMatchObject({ code: "ERR_STORAGE_LOST" });
      break;
    }
    await append("after");
    expect(await host.query({ op: "get", key: "text" }, PATIENT)).toBe("before,after");
  });

  it("reload after they were disconnected for longer than the history", async () => {
    const etcd = await EtcdServers.start(1);
    onTestFinished(() => etcd.stop());
    const wire = await startWire(Number(new URL(etcd.hosts[0] ?? "").port));
    const common = { prefix: "test/", compact: true };
    const host = await Host.start({ name: "one", etcd: { ...common, hosts: etcd.hosts } });
    onTestFinished(() => host.stop());
    const away = await Host.start({ name: "away", etcd: { ...common, hosts: `127.0.0.1:${wire.port}` } });
    onTestFinished(() => away.stop());
    const states = host.events();
    wire.cut(true);
    const value = "x".repeat(500_000);
    // After each snapshot, the history before the last one is compacted.
    for (let written = 0, key = 0; written < 3; key++) {
      await host.propose({ op: "put", key: `k${key % 10}`, value: `${key}${value}` }, PATIENT);
      if (key % 20 < 19) continue;
      while ((await states.next()).value?.type !== "snapshot");
      written++;
    }
    const events = away.events();
    wire.cut(false);
    for await (const event of events) if (event.type === "snapshot" && event.installed) break;
    const digest = { op: "digest" };
    expect(await away.query(digest, PATIENT)).toBe(await host.query(digest, PATIENT));
  });
});

/** A server that passes everything on to a port of this machine, until it is cut. */
async function startWire(to: number) {
  const sockets = new Set<Socket>();
  let isCut = false;
  const server = createServer((client) => {
    const target = connect(to, "127.0.0.1");
    for (const socket of [client, target]) {
      sockets.add(socket);
      socket
        .on("error", () => {})
        .on("close", () => sockets.delete(socket) && [client, target].map((end) => end.destroy()));
      if (isCut) socket.destroy();
    }
    client.pipe(target).pipe(client);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const cut = (isNow: boolean) => {
    isCut = isNow;
    if (isCut) for (const socket of sockets) socket.destroy();
  };
  onTestFinished(() => {
    cut(true);
    server.close();
  });
  return { port: (server.address() as AddressInfo).port, cut };
}
