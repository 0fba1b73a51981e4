import { posix, sep } from "node:path";
import { pathToFileURL } from "node:url";
import { type ParsedOptions, parseOptions } from "../../../cluster/options/supervisor-options.ts";
import { isSource } from "../../../home.ts";
import { kindOfModule } from "../../../machine/release/kinds.ts";
import { literalOf } from "./literal.ts";
import type { Mark, Observation } from "./steps.ts";
import { TestBody } from "./test-body.ts";

/** The least time that the test waits for a held message, in milliseconds. */
const MIN_MESSAGE_MS = 2_000;

/**
 * A file for `node:test` that repeats the recorded steps on a new cluster. It is both JavaScript and TypeScript.
 * @param now the page's cluster at present.
 * @param isSlowMotion if true, the test has the default timing instead of the cluster's.
 * @param isClone whether flotilla runs from its source. A clone may have no `dist`, so tsx resolves the imports by the
 * `paths` of its tsconfig.json.
 * @returns the empty string if there are no steps.
 */
export function testFileOf(
  marks: readonly Mark[],
  now: Observation,
  options: ParsedOptions,
  isSlowMotion: boolean,
  isClone = isSource,
): string {
  const [first] = marks;
  if (first === undefined) return "";
  const messageMs = Math.max(MIN_MESSAGE_MS, isSlowMotion ? 0 : 2 * options.electionMs[1]);
  const body = new TestBody(marks, first.seen, messageMs);
  const lines = body.write(now);
  const isDurableMap = kindOfModule(options.machine.module) === "durable-map";
  const fields = [
    `peers: ${first.seen.configuration.voters.length}`,
    ...machineField(options.machine, isDurableMap),
    ...changedFields(options, isSlowMotion),
    // Without the option, the crash of a peer that has lost its store would fail the cluster.
    ...(body.destroysDisks ? ["restart: { intensity: 0 }"] : []),
  ];
  return [
    isClone
      ? "// Save this as page.test.mjs in your clone, and run: node --import tsx --test page.test.mjs"
      : "// Save this as page.test.mjs in your project, and run: node --test page.test.mjs",
    'import assert from "node:assert/strict";',
    ...(body.destroysDisks ? ['import { rm } from "node:fs/promises";', 'import { join } from "node:path";'] : []),
    'import { test } from "node:test";',
    ...(isDurableMap ? ['import { durableKeyValueMap } from "flotilla";'] : []),
    'import { spawnCluster } from "flotilla/testing";',
    "",
    'test("the steps from the live page", async (t) => {',
    `  const cluster = await spawnCluster({ ${fields.join(", ")} });`,
    "  t.after(() => cluster.stop()); // It rejects if the peers have diverged.",
    ...lines.map((line) => (line === "" ? line : `  ${line}`)),
    "});",
  ].join("\n");
}

function machineField({ module, options }: ParsedOptions["machine"], isDurableMap: boolean): string[] {
  if (module === undefined) return [];
  const code = isDurableMap ? "durableKeyValueMap" : locationOf(module);
  return [`machine: ${options === undefined ? code : `{ module: ${code}, options: ${literalOf(options)} }`}`];
}

/** The module's URL as an expression. It is relative to a test in the working directory, so that any checkout runs it. */
function locationOf(module: string): string {
  const folder = pathToFileURL(`.${sep}`);
  const { pathname, search, hash } = new URL(module);
  const path = `${posix.relative(folder.pathname, pathname)}${search}${hash}`;
  const relative = path.startsWith("../") ? path : `./${path}`;
  // No relative URL leads to a data: URL, or to another drive.
  if (new URL(relative, folder).href !== module) return literalOf(module);
  return `new URL(${literalOf(relative)}, import.meta.url)`;
}

/** The options that affect the steps, unless they have their defaults. */
function changedFields(options: ParsedOptions, isSlowMotion: boolean): string[] {
  const defaults = parseOptions();
  const timing = isSlowMotion ? [] : (["heartbeatMs", "electionMs"] as const);
  return [...timing, "snapshotEvery" as const, "maxCommandBytes" as const, "stuckMs" as const]
    .filter((name) => literalOf(options[name]) !== literalOf(defaults[name]))
    .map((name) => `${name}: ${literalOf(options[name])}`);
}
