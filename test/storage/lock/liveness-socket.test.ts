import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { type LivenessSocket, openLivenessSocket, probe } from "../../../src/storage/lock/liveness-socket.ts";
import { builtUrl } from "../../built/compiled.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

function folder(): string {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  return path;
}

function open(path: string): LivenessSocket {
  const door = openLivenessSocket(path, "door");
  if (door === undefined) throw new Error(`no door could be opened in ${path}`);
  return door;
}

it("is open until it is closed, and leaves no files", async () => {
  const path = folder();
  expect(await probe(path, "door")).toBe("missing");
  const door = open(path);
  expect(await probe(path, "door")).toBe("open");
  door.close();
  expect(await probe(path, "door")).toBe("missing");
  expect(readdirSync(path)).toEqual([]);
});

it.runIf(process.platform === "linux")("may have a path that is too long for the address of a socket", async () => {
  const path = join(folder(), "a".repeat(200), "ö".repeat(100));
  mkdirSync(path, { recursive: true });
  const door = open(path);
  expect(await probe(path, "door")).toBe("open");
  door.close();
});

it("cannot be opened in a missing folder", () => {
  expect(openLivenessSocket(join(folder(), "missing"), "door")).toBeUndefined();
});

it("is closed if there is another file in its place, as in some copies", async () => {
  const path = folder();
  writeFileSync(join(path, "door"), "");
  expect(await probe(path, "door")).toBe("closed");
});

it("is closed after the death of the node:cluster worker that opened it, although the primary process lives", async () => {
  const path = folder();
  const module = new URL("src/storage/lock/liveness-socket.js", builtUrl()).href;
  const program = join(path, "program.mjs");
  writeFileSync(
    program,
    `import cluster from "node:cluster";
    if (cluster.isPrimary) {
      cluster.fork().on("message", (pid) => process.stdout.write(String(pid)));
      setInterval(() => {}, 1e6);
    } else {
      const { openLivenessSocket } = await import(${JSON.stringify(module)});
      openLivenessSocket(${JSON.stringify(path)}, "door");
      process.send(process.pid);
    }`,
  );
  const primary = spawn(process.execPath, [program], { stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(async () => {
    primary.kill("SIGKILL");
    await once(primary, "close");
  });
  const [pid] = (await once(primary.stdout, "data")) as [Buffer];
  expect(await probe(path, "door")).toBe("open");
  process.kill(Number(pid), "SIGKILL");
  while ((await probe(path, "door")) === "open");
  expect(await probe(path, "door")).toBe("closed");
  rmSync(program);
});
