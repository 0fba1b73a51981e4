import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { allUp, applied, Recorder, raftError, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { builtUrl } from "../../built/compiled.ts";

/** Objects that replace a file, so that no user can read it, not even root. */
const IN_ITS_PLACE = [
  ["EISDIR", "a folder", (file: string) => mkdirSync(file)],
  ["ELOOP", "a link to itself", (file: string) => symlinkSync(file, file)],
] as const;

function replace(file: string, make: (file: string) => void): void {
  renameSync(file, `${file}.aside`);
  make(file);
}

it.each(IN_ITS_PLACE)(
  "a start fails at once with %s, and names the file, if a store has %s in its place",
  async (code, _what, make) => {
    for (const name of ["data.mdb", "journal"]) {
      const directory = temporaryFolder();
      await (await Supervisor.start({ directory })).stop();
      for (const peer of ["p1", "p2"]) replace(join(directory, peer, name), make);
      const lines: string[] = [];
      const take = (message: string) => void lines.push(message);
      const logger = { debug: take, info: take, warn: take, error: take };
      const error = await raftError(Supervisor.start({ directory, logger }));
      expect(error).toMatchObject({ code: "ERR_STORAGE_FAILED", cause: { code } });
      expect(error.message).toContain(code);
      expect(error.message).toMatch(/p[12]/);
      expect(lines.filter((line) => line.includes("has failed") && line.includes(code)).length).toBeGreaterThan(0);
      expect(lines.filter((line) => /restarts in|retrying in/.test(line))).toEqual([]);
    }
  },
);

it("a peer whose files become unreadable is marked as failed with the reason, and the others continue", async () => {
  const directory = temporaryFolder();
  const supervisor = await startCluster({ directory });
  const recorder = new Recorder(supervisor);
  await allUp(supervisor);
  const peer = supervisor.peer("p2");
  const journal = join(directory, "p2", "journal");
  replace(journal, (file) => mkdirSync(file));
  await peer.crash();
  const { error } = await recorder.wait("given-up");
  expect(error).toMatchObject({ code: "ERR_STORAGE_FAILED", cause: { code: "EISDIR" } });
  expect(error.message).toContain(join(directory, "p2"));
  expect(recorder.all("restart")).toHaveLength(1);
  const { index } = await supervisor.propose({ op: "put", key: "k", value: 1 });
  await applied(supervisor.peer("p1"), index);
  await applied(supervisor.peer("p3"), index);

  // It can be started by hand when the files are readable again.
  renameSync(journal, `${journal}.folder`);
  renameSync(`${journal}.aside`, journal);
  await peer.start();
  await applied(peer, index);
});

const NOBODY = 65_534;

it.runIf(process.getuid?.() === 0)("another user's stores are refused at once, with EACCES", async (context) => {
  const directory = temporaryFolder();
  await (await Supervisor.start({ directory })).stop();
  chmodSync(directory, 0o777);
  const module = new URL("src/index.js", builtUrl()).href;
  const start = `import(${JSON.stringify(module)})
    .catch(() => process.exit(7))
    .then(({ Supervisor }) => Supervisor.start({ directory: process.argv[1] }))
    .catch(({ code, message, cause }) => console.log(JSON.stringify({ code, message, cause: cause?.code })));`;
  const args = ["-e", start, directory];
  const child = spawn(process.execPath, args, {
    uid: NOBODY,
    gid: NOBODY,
    cwd: "/",
    stdio: ["ignore", "pipe", "inherit"],
  });
  let text = "";
  child.stdout.setEncoding("utf8").on("data", (more: string) => {
    text += more;
  });
  const [exitCode] = await once(child, "close");
  context.skip(exitCode === 7, "the code is where that user may not read it");
  const error = JSON.parse(text);
  expect(error).toMatchObject({ code: "ERR_STORAGE_FAILED", cause: "EACCES" });
  expect(error.message).toContain(join(directory, "p"));
});

it("a file in the place of a folder is reported at once", async () => {
  const directory = temporaryFolder();
  await (await Supervisor.start({ directory })).stop();
  replace(join(directory, "p3"), (file) => writeFileSync(file, ""));
  const error = await raftError(Supervisor.start({ directory }));
  expect(error.code).toBe("ERR_STORAGE_FAILED");
  expect(error.message).toContain(join(directory, "p3"));
});
