import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { restore } from "../../../src/actors/app/backups.ts";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import type { Engine } from "../../../src/cluster/client/engine.ts";
import { type Etcd, startEtcd } from "../../../src/services/etcd/index.ts";
import { Host, moveFromEtcd, moveToEtcd } from "../../../src/services/hosts/index.ts";
import { backupFromEtcd } from "../../../src/services/hosts/moving/live-backup.ts";
import { PATIENT } from "../../actors/fixtures/cluster.ts";

const machine = new URL("./fixtures/dice.ts", import.meta.url);

let folder: string;
let server: Etcd;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "flotilla-seed-"));
  server = await startEtcd({ peers: 1 });
});
afterEach(async () => {
  await server.stop();
  await rm(folder, { recursive: true, force: true });
});

const at = (prefix: string) => ({ hosts: server.hosts, prefix });
const onHost = (prefix: string) => Host.start({ machine, etcd: at(prefix) });
const inDirectory = (name: string) => Supervisor.start({ machine, directory: join(folder, name), peers: 1 });

/** Throws the dice once more, and stops. @returns all numbers, which must begin with `before`. */
async function play(engine: Engine & { stop(): Promise<void> }, before: unknown[] = []): Promise<unknown[]> {
  try {
    await engine.propose(null, PATIENT);
    const numbers = (await engine.query(null, PATIENT)) as unknown[];
    expect(numbers.slice(0, before.length)).toEqual(before);
    return numbers;
  } finally {
    await engine.stop();
  }
}

it("keeps a directory's random numbers in a move, at the next start, and in a move back", async () => {
  let numbers = await play(await inDirectory("first"));
  await moveToEtcd(join(folder, "first"), at("a/"));
  numbers = await play(await onHost("a/"), numbers);
  numbers = await play(await onHost("a/"), numbers);
  await moveFromEtcd(at("a/"), join(folder, "back"), { peers: 1 });
  await play(await inDirectory("back"), numbers);
});

it("keeps the random numbers of hosts in a restored backup, and in its move", async () => {
  let numbers = await play(await onHost("a/"));
  await backupFromEtcd(at("a/"), join(folder, "backup"), { overwrite: false, signal: new AbortController().signal });
  await restore(join(folder, "backup"), join(folder, "restored"), { peers: 1 });
  numbers = await play(await inDirectory("restored"), numbers);
  await moveToEtcd(join(folder, "restored"), at("b/"));
  await play(await onHost("b/"), numbers);
});

it("gives each new prefix random numbers of its own, and keeps them at the next start", async () => {
  const numbers = await play(await onHost("a/"));
  const others = await play(await onHost("b/"));
  expect(numbers.filter((number) => others.includes(number))).toEqual([]);
  await play(await onHost("a/"), numbers);
});
