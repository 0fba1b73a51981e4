import { describe, expect, onTestFinished, test, vi } from "vitest";
import { BENCHES } from "../../../src/tools/bench/benches.ts";
import { isSoak } from "../../built/seed.ts";
import { isInstalled } from "../../fixtures/programs.ts";
import { folder, LONG_MS, run } from "./run-benches.ts";

describe("a comparison with others", { timeout: LONG_MS }, () => {
  const versus = BENCHES.filter(({ name }) => name === "versus");

  test("reports which rivals are not installed, and does not fail", async () => {
    vi.stubEnv("PATH", folder());
    onTestFinished(() => void vi.unstubAllEnvs());
    const { document, failed, printed } = await run(versus, {});
    expect(failed).toBe(0);
    expect(document.results).toEqual([]);
    for (const packages of [
      "etcd-server",
      "rabbitmq-server",
      "gcc pkg-config libraft-dev libuv1-dev",
      "golang-go golang-etcd-server-dev",
    ]) {
      expect(printed).toContain(`not installed (Debian: apt-get install ${packages})`);
    }
    expect(document.skipped.map(({ reason }) => reason)).toContain("no rival is installed");
  });

  /** What each rival is called, and files or folders that exist if it is installed. Nothing else needs the rivals. */
  const RIVALS = {
    etcd: ["etcd", "/usr/bin/etcd", "/usr/bin/h2load"],
    "ra-one-node": ["ra, one node", "/usr/lib/rabbitmq/lib"],
    "ra-three-nodes": ["ra, three nodes", "/usr/lib/rabbitmq/lib"],
    "c-raft": ["c-raft", "/usr/include/raft.h", "/usr/include/uv.h"],
    "flotilla-etcd": ["flotilla etcd", "/usr/bin/h2load"],
    "etcd-raft": ["etcd-raft", "/usr/share/gocode/src/go.etcd.io/etcd/raft"],
  } as const;
  const SHORT = { seconds: "0.2", "warm-up": "0.2", outstanding: "4" };

  test.for(Object.entries(RIVALS))("runs the same loop with %s", async ([rivals, [name, ...paths]], { skip }) => {
    skip(!isSoak(), "only the soak builds the rivals");
    skip(!isInstalled(...paths), `${rivals} is not installed`);
    // The library for C has no reads.
    const operations = rivals === "c-raft" ? ["put"] : ["put", "read"];
    const measure = async (seconds: number) =>
      (await run(versus, { ...SHORT, seconds: `${seconds}`, operations: operations.join(), rivals })).document;
    let document = await measure(0.2);
    // On a busy machine, a contestant may stall for the whole of so short a run.
    if (document.results.some(({ figures }) => figures["operations/s"]?.median === 0)) document = await measure(5);
    expect(document.skipped).toEqual([]);
    const results = document.results.map(({ series, parameters }) => [
      series.replace(/ [\d.]+/, ""),
      parameters["operation"],
    ]);
    expect(results).toEqual(
      operations.flatMap((operation) => [
        ["flotilla", operation],
        [name, operation],
      ]),
    );
    for (const { figures } of document.results) expect(figures["operations/s"]?.median).toBeGreaterThan(0);
  });

  test("leaves out a rival that has no such operation, and says so", async ({ skip }) => {
    const [, ...paths] = RIVALS["c-raft"];
    skip(!isSoak(), "only the soak builds the rivals");
    skip(!isInstalled(...paths), "c-raft is not installed");
    const { document } = await run(versus, { ...SHORT, operations: "read", rivals: "c-raft" });
    expect(document.skipped.map(({ reason }) => reason.replace(/ [\d.]+/, ""))).toEqual([
      'c-raft: has no operation "read" to compare',
    ]);
    expect(document.results.map(({ series }) => series)).toEqual(["flotilla"]);
  });
});
