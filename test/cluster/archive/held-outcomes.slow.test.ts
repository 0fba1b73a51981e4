import { expect, onTestFinished, test } from "vitest";
import { Supervisor, type SupervisorOptions } from "../../../src/index.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";
import { append, newDirectory, newPlace, ON_REQUEST, problemLog, textOf } from "./fixtures/clusters.ts";

const APPEND = { op: "append", key: "k", value: "b" };

async function start(directory: string, url: string, options: SupervisorOptions = {}) {
  const archive = { url, restore: true, ...ON_REQUEST };
  const cluster = await Supervisor.start({ directory, peers: 1, logger: problemLog().logger, archive, ...options });
  onTestFinished(() => cluster.stop());
  return cluster;
}

test.each(["a supervisor", "an attached process"])(
  "%s with restore shows nothing that the archive lacks",
  async (who) => {
    const { directory, url, unplug } = newPlace();
    const attach = who === "an attached process";
    const owner = await start(directory, url, { attach });
    const cluster = attach ? await start(directory, url, { attach }) : owner;
    const [session, watch] = [cluster.session(), cluster.watch({ op: "get", key: "k" })];
    await session.propose({ ...APPEND, value: "a" }, PATIENT);
    expect((await watch.next()).value).toBe("a");

    const plugIn = unplug();
    const seen: unknown[] = [];
    const held = [session.propose(APPEND, PATIENT), session.propose(APPEND, PATIENT)];
    const settled = [
      ...held.map((call, at) => call.then(() => seen.push(at))),
      watch.next().then(() => seen.push("watch")),
    ];
    const notArchived = { code: "ERR_TIMEOUT", cause: { code: "ERR_ARCHIVE_FAILED" } };
    const read = () => cluster.query({ op: "get", key: "k" }, { timeoutMs: 500 }).catch((error) => error);
    await expect.poll(read, { timeout: 60_000 }).toMatchObject(notArchived);
    const write = await raftError(cluster.propose({ ...APPEND, key: "other" }, { timeoutMs: 500 }));
    expect(write).toMatchObject({ code: "ERR_UNKNOWN_OUTCOME", outcome: "unknown" });
    expect((await cluster.health({ timeoutMs: 200 })).status).toBe("failing");
    expect(seen).toEqual([]);

    plugIn();
    await Promise.all(settled);
    expect(seen.filter((one) => one !== "watch")).toEqual([0, 1]);
    await watch.return();
    expect(await textOf(cluster)).toBe("abb");
  },
);

test("an instance that is replaced has acknowledged only what its successor has", async () => {
  const { directory, url } = newPlace();
  const old = await start(directory, url);
  await append(old, "a");
  const successor = await start(newDirectory(), url);
  expect((await raftError(old.propose(APPEND, PATIENT))).outcome).not.toBe("applied");
  expect(await old.closed()).toMatchObject({ code: "ERR_ARCHIVE_MISMATCH" });
  expect(await textOf(successor)).toBe("a");
});

test('with wait: "none", calls go on during an outage', async () => {
  const { directory, url, unplug } = newPlace();
  const cluster = await start(directory, url, { archive: { url, restore: true, wait: "none" } });
  const plugIn = unplug();
  await append(cluster, "a");
  expect(await textOf(cluster)).toBe("a");
  plugIn();
});
