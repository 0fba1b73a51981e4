import { expect, test } from "vitest";
import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import type { SupervisorOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { PATIENT, startPatient, temporaryFolder } from "../../actors/fixtures/cluster.ts";

/** Starts a cluster without verifying its stores, to save time. */
function start(options: SupervisorOptions): Promise<Supervisor> {
  return startPatient({ restart: false, verify: false, ...options });
}

/** Kills all peers at once, as when the app's process dies. The logs stay as they are at that moment. */
async function die(supervisor: Supervisor): Promise<void> {
  await Promise.all(supervisor.peers.map((peer) => peer.crash()));
  await supervisor.stop();
}

test("a restarted app finds each of its earlier commands at most once, and acknowledged ones exactly once", async () => {
  const directory = temporaryFolder();
  const acknowledged: string[] = [];
  const doubtful: string[] = [];
  for (let life = 1; life <= 2; life++) {
    const supervisor = await start({ directory, snapshotEvery: 40 });
    const kv = new KvClient(supervisor);
    await kv.append("log", `${life} begins `, PATIENT);
    acknowledged.push(`${life} begins `);
    const calls = Array.from({ length: 60 }, async (_, at) => {
      const text = `${life}.${at} `;
      try {
        await kv.append("log", text);
        acknowledged.push(text);
      } catch (error) {
        if (!(error instanceof RaftError)) throw error;
        if (error.outcome === "unknown") doubtful.push(text);
      }
    });
    // At this moment some calls have been answered, and some have not been sent yet.
    await Promise.race(calls.slice(0, 20 * life));
    await die(supervisor);
    await Promise.all(calls);
  }
  const supervisor = await start({ directory });
  const log = String((await new KvClient(supervisor).get("log", PATIENT))?.value);
  await supervisor.stop();
  const found = log.match(/\d( begins|\.\d+) /g) ?? [];
  expect(found.join("")).toBe(log);
  expect(new Set(found).size).toBe(found.length);
  expect(found).toEqual(expect.arrayContaining(acknowledged));
  expect([...acknowledged, ...doubtful]).toEqual(expect.arrayContaining(found));
});

test("a transaction that also writes a mark is applied once, even if the app dies and sends it again", async () => {
  const directory = temporaryFolder();
  const send = (kv: KvClient) =>
    kv.txn(
      [
        { op: "put", key: "done/order-42", value: true },
        { op: "append", key: "sold", value: "apples " },
      ],
      { ...PATIENT, checks: [{ key: "done/order-42", version: 0 }] },
    );
  const first = await start({ directory });
  const sent = send(new KvClient(first)).catch(() => {});
  // The cluster dies before the app gets the answer.
  await new Promise((resolve) => setImmediate(resolve));
  await die(first);
  await sent;
  const second = await start({ directory });
  const kv = new KvClient(second);
  await send(kv);
  expect(await send(kv)).toMatchObject({ ok: false, conflict: { key: "done/order-42", version: 1 } });
  expect((await kv.get("sold", PATIENT))?.value).toBe("apples ");
  await second.stop();
});
