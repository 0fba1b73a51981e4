import { expect, it, onTestFinished } from "vitest";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { Host } from "../../../src/services/hosts/index.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";

it("a host starts its replica again when that dies, and ends when it always does", async () => {
  const etcd = await startEtcd({ peers: 1 });
  onTestFinished(() => etcd.stop());
  const host = await Host.start({
    machine: new URL("../../actors/fixtures/fragile.ts", import.meta.url),
    // Much longer than a call takes, which is some microseconds.
    stuckMs: 500,
    etcd: { hosts: etcd.hosts, prefix: "test/" },
  });
  onTestFinished(() => host.stop());
  const events = host.events();
  const session = host.session();
  await session.propose({ op: "add", by: 1 }, PATIENT);
  // The calls of the session go on at the next thread, each once.
  const spinning = host.query("spin", PATIENT).catch((error: unknown) => error);
  const sums = await Promise.all([2, 3, 4].map((by) => session.propose<number>({ op: "add", by }, PATIENT)));
  expect(sums.map(({ result }) => result)).toEqual([3, 6, 10]);
  // A query that ends three threads in a row is abandoned, and so would one be that waited behind it all that time.
  expect(await spinning).toMatchObject({ code: "ERR_PEER_DOWN", message: expect.stringContaining("3 threads") });
  expect(await host.query("sum", PATIENT)).toBe(10);

  expect(await raftError(host.propose({ op: "exit" }, PATIENT))).toMatchObject({ code: "ERR_UNKNOWN_OUTCOME" });
  const told: string[] = [];
  for await (const event of events) {
    told.push(event.type);
    if (event.type !== "given-up") continue;
    expect(event.error.message).toMatch(/died 3 times in a row while it was applying the entry at index \d+/);
    break;
  }
  expect(told.filter((type) => type === "crash").length).toBeGreaterThanOrEqual(6);
  expect(await raftError(host.propose({ op: "add", by: 1 }))).toMatchObject({
    code: "ERR_STOPPED",
    message: expect.stringContaining("the host has failed"),
  });
  expect(await host.closed()).toMatchObject({ message: expect.stringContaining("died 3 times in a row") });
});
