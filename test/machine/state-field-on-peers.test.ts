import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { PATIENT, startCluster, temporaryFolder } from "../actors/fixtures/cluster.ts";

const APPLY = "apply(id) { return this.state.ids.add(id).size; } query() { return [...this.state.ids]; }";
const STATE = "state = { ids: new Set() };";
const SNAPSHOT = "snapshot() { return Buffer.from(JSON.stringify([...this.state.ids])); }";
const RESTORE = "restore(chunks) { this.state = { ids: new Set(JSON.parse(Buffer.concat([...chunks]))) }; }";

test("a machine changes sides in both directions, and a refused start changes nothing", async () => {
  const folder = temporaryFolder();
  const file = join(folder, "ids.mjs");
  const run = async (id: number, members: string) => {
    writeFileSync(file, `export default class Ids { ${APPLY} ${members} }`);
    const cluster = await startCluster({ peers: 1, directory: join(folder, "data"), machine: pathToFileURL(file) });
    await cluster.propose(id, PATIENT);
    const ids = await cluster.query(null, PATIENT);
    await cluster.stop();
    return ids;
  };
  const refusal = (text: string) => ({ code: "ERR_MACHINE_MODULE", message: expect.stringContaining(text) });

  await run(1, STATE);
  await expect(run(0, SNAPSHOT + RESTORE)).rejects.toMatchObject(refusal("`state`"));
  expect(await run(2, STATE + SNAPSHOT + RESTORE)).toEqual([1, 2]);
  await expect(run(0, STATE)).rejects.toMatchObject(refusal("restore()"));
  expect(await run(3, STATE + RESTORE)).toEqual([1, 2, 3]);
  expect(await run(4, STATE)).toEqual([1, 2, 3, 4]);
});
