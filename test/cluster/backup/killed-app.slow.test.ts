import { spawn } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { restore } from "../../../src/actors/app/backups.ts";
import { PATIENT, Recorder, raftError, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { command } from "../../built/command.ts";
import { soakSeed } from "../../built/seed.ts";
import { backups } from "../../soak/backups.ts";
import { until } from "../../soak/load.ts";

it("a backup has all acknowledged commands, under load, while peers crash, and after the app was killed", async () => {
  const figures = await backups({ times: 1, seed: soakSeed(), dist: false });
  expect(figures["acknowledged, and there"]).toBeGreaterThan(0);
});

it("a restore that was killed leaves no cluster, and can be repeated", async () => {
  const folder = temporaryFolder();
  const [directory, saved] = [join(folder, "new"), join(folder, "backup")];
  const old = await startCluster({ peers: 1 });
  await old.propose({ op: "append", key: "k", value: "0123456789" }, PATIENT);
  await old.backup(saved);
  await old.stop();
  const process_ = spawn(process.execPath, [command(), "restore", "-", directory], {
    stdio: ["pipe", "ignore", "inherit"],
  });
  const exited = new Promise((resolve) => process_.once("exit", resolve));
  process_.stdin.write(readFileSync(saved).subarray(0, -5));
  await until("it has begun with a store", () => existsSync(join(directory, "p1", "data.mdb")));
  process_.kill("SIGKILL");
  await exited;
  const error = await raftError(startCluster({ directory }));
  expect(error).toMatchObject({
    code: "ERR_STORAGE_LOST",
    message: expect.stringContaining("restore into it again"),
  });
  await restore(saved, directory, { peers: ["x"] });
  expect(readdirSync(directory).sort()).toEqual(["cluster.json", "x"]);
  const supervisor = await startCluster({ directory, peers: ["x"] });
  const recorder = new Recorder(supervisor);
  expect(await supervisor.query({ op: "get", key: "k" })).toBe("0123456789");
  expect(recorder.all("given-up")).toEqual([]);
});
