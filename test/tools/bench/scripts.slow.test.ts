import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { CASES } from "../../../bench/features/cases.ts";
import type { BenchDocument } from "../../../src/tools/bench/harness/document.ts";
import { subfolder } from "../../../src/tools/bench/harness/folder.ts";
import { isSoak } from "../../built/seed.ts";
import { isInstalled } from "../../fixtures/programs.ts";

const isLinux = process.platform === "linux";
const SHORT = "--warm-up 0 --seconds 0.1 --rounds 1";
/** Each case of features.ts starts clusters, so CI runs a sample, and the soak all of them in four parts. */
const FEATURES = isSoak()
  ? [0, 1, 2, 3].map((part) => Object.keys(CASES).filter((_, at) => at % 4 === part))
  : [["durable-rows", "filters", "attached-map", "etcd-ranges"]];

test.for([
  { name: "watches", flags: `--watches 10 --outstanding 4 ${SHORT}`, figure: "calls/s" },
  { name: "indexes", flags: `--objects 100 ${SHORT}`, figure: "calls/s" },
  { name: "test-clusters", flags: "--rounds 1", figure: "CPU ms" },
  { name: "reused-threads", flags: "--quick --cases map --skipped 0", figure: "CPU ms", isSkipped: !isLinux },
  {
    name: "etcd-large",
    flags: "--keys 100 --rows puts --rounds 1",
    figure: "calls/s",
    isSkipped: !isLinux || !isInstalled("etcd"),
  },
  { name: "simulator", flags: "--seeds 1 --warm 0 --for 1000", figure: "virtual s a CPU s" },
  { name: "checker", flags: "--quick", figure: "steps" },
  ...FEATURES.map((cases) => ({
    name: "features",
    flags: `--cases ${cases} --scale 0.001 --rounds 1`,
    figure: "CPU ms",
    isSkipped: !isLinux,
  })),
])(
  "the script $name writes its figures",
  { timeout: 300_000 },
  async ({ name, flags, figure, isSkipped }, { skip }) => {
    skip(isSkipped === true);
    await using folder = await subfolder({ folder: tmpdir() }, "flotilla-script-test-");
    const json = join(folder.path, "results.json");
    const script = fileURLToPath(new URL(`../../../bench/${name}.ts`, import.meta.url));
    await promisify(execFile)(process.execPath, [script, ...flags.split(" "), "--json", json]);
    const { results }: BenchDocument = JSON.parse(await readFile(json, "utf8"));
    expect(results.length).toBeGreaterThan(1);
    for (const result of results) expect(result.figures[figure]?.median, result.series).toBeGreaterThan(0);
  },
);
