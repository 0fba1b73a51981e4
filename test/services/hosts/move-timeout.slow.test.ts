import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { sleep } from "../../../src/base/time/clock.ts";
import { EtcdError } from "../../../src/services/etcd/errors.ts";
import type { Etcd } from "../../../src/services/hosts/connection/etcd.ts";
import { moveFromEtcd, moveToEtcd } from "../../../src/services/hosts/index.ts";
import { MoveRequests } from "../../../src/services/hosts/moving/move-requests.ts";
import { raftError } from "../../actors/fixtures/cluster.ts";
import { VirtualTime } from "./virtual-time.ts";

it("ends a move in either direction with the address and the cause when etcd does not answer", async () => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const folder = await mkdtemp(join(tmpdir(), "flotilla-move-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const directory = join(folder, "data");
  await (await Supervisor.start({ directory, peers: 1 })).stop();
  const etcd = { hosts: `127.0.0.1:${(server.address() as AddressInfo).port}`, prefix: "p/" };
  const moves = [moveToEtcd(directory, etcd), moveFromEtcd(etcd, join(folder, "back"))];
  for (const { code, message, cause } of await Promise.all(moves.map((move) => raftError(move)))) {
    expect(code).toBe("ERR_TIMEOUT");
    expect(message).toContain(`${etcd.hosts} has not answered for 15 seconds: ${(cause as Error).message}`);
  }
});

describe("a large request of a move", () => {
  /** Makes it over a link on which it and small requests take so long. @returns how and when it has ended. */
  async function request(largeMs: number, smallMs: number): Promise<{ outcome: string; ms: number }> {
    const time = new VirtualTime();
    const clock = time.clock();
    const call = async (method: string, _request: unknown, timeoutMs: number) => {
      const ms = method === "Txn" ? largeMs : smallMs;
      await sleep(clock, Math.min(ms, timeoutMs));
      if (ms > timeoutMs) throw new EtcdError("DEADLINE_EXCEEDED", "late");
    };
    const etcd = { call, nextMember() {} } as unknown as Etcd;
    let outcome = "";
    void new MoveRequests(etcd, clock, new AbortController().signal, "key").call("Txn", {}, true).then(
      () => (outcome = "answered"),
      (error: Error) => (outcome = error.message),
    );
    await time.until(() => outcome !== "", 600_000, "the request");
    return { outcome, ms: time.now };
  }

  it("may take a minute over a slow link", async () => {
    expect(await request(60_000, 500)).toMatchObject({ outcome: "answered" });
  });

  it("fails when etcd has been silent for 15 seconds", async () => {
    const { outcome, ms } = await request(Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY);
    expect(outcome).toBe("late");
    expect(ms).toBeGreaterThanOrEqual(15_000);
    expect(ms).toBeLessThan(17_000);
  });

  it("fails in the end if only small requests get through", async () => {
    expect(await request(Number.POSITIVE_INFINITY, 1)).toMatchObject({ outcome: "late" });
  });
});
