import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { Supervisor } from "../../../../src/index.ts";
import { openPage } from "../../../../src/tools/page/open-page.ts";
import { simulateCluster } from "../../../../src/tools/testing/index.ts";
import { LACKING_METHODS } from "../../../../src/tools/testing/virtual/lacking-methods.ts";

test("a simulated cluster has each public method of a supervisor", async () => {
  const source = await readFile(new URL("../../../../src/actors/app/supervisor.ts", import.meta.url), "utf8");
  const internal = Array.from(source.matchAll(/@internal[\s\S]*?\*\/\s+(?:async )?(\w+)/g), ([, name]) => name);
  const methods = Object.entries(Object.getOwnPropertyDescriptors(Supervisor.prototype))
    .filter(([name, { value }]) => typeof value === "function" && !internal.includes(name))
    .map(([name]) => name);
  await using cluster = await simulateCluster();
  expect(methods).toEqual(expect.arrayContaining(Object.keys(LACKING_METHODS)));
  expect(methods.filter((name) => typeof Reflect.get(cluster, name) !== "function")).toEqual([]);
});

test("those that need threads or files name spawnCluster, and the cluster goes on", async () => {
  await using cluster = await simulateCluster();
  for (const name of Object.keys(LACKING_METHODS)) {
    const call = () => Reflect.get(cluster, name).call(cluster);
    const message = expect.stringMatching(new RegExp(`no ${name}\\(\\).*use spawnCluster`));
    const refusal = expect.objectContaining({ code: "ERR_INVALID_OPTION", outcome: "not-applied", message });
    if (name === "links") expect(call).toThrow(refusal);
    else await expect(call()).rejects.toEqual(refusal);
  }
  await cluster.one({ op: "put", key: "a", value: 1 }, 3);
});

test("the live page refuses a simulated cluster", async () => {
  await using cluster = await simulateCluster();
  await expect(openPage(cluster as never)).rejects.toThrow(/openPage: supervisor: expected .*spawnCluster/);
});
