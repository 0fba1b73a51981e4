import { execFile, spawn } from "node:child_process";
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { allUp, startCluster, startPatient, temporaryFolder } from "../actors/fixtures/cluster.ts";
import { emptyDirectories } from "../actors/fixtures/directories.ts";
import { command } from "../built/command.ts";
import { until } from "../soak/load.ts";

/** A cluster that was stopped, with one command of a client. */
let root: string;
beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), "flotilla-backup-test-"));
  const supervisor = await startPatient({ directory: join(root, "data") });
  await supervisor.propose({ op: "put", key: "k", value: "v" });
  await supervisor.stop();
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

async function flotilla(...args: string[]): Promise<{ code: number; out: string; err: string }> {
  try {
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [command(), ...args], { cwd: root });
    return { code: 0, out: stdout, err: stderr };
  } catch (error) {
    const { code, stdout, stderr } = error as { code: number; stdout: string; stderr: string };
    return { code, out: stdout, err: stderr };
  }
}

describe("flotilla backup, inspect and restore", () => {
  test("copy a cluster, show what is in the copy, and make a new cluster of it", async () => {
    const made = await flotilla("backup", "data", "copy");
    expect(made).toMatchObject({ code: 0, out: "" });
    expect(made.err).toMatch(/^cluster [\w-]+ up to entry \d+, from the store of p\d, in \d+ bytes\n$/);
    expect(await flotilla("backup", "data", "copy")).toMatchObject({
      code: 1,
      err: `flotilla: ${join(root, "copy")} already exists; to replace it, add --overwrite or overwrite: true\n`,
    });
    expect((await flotilla("backup", "data", "copy", "--overwrite")).code).toBe(0);

    const inspected = await flotilla("inspect", "copy", "--entries", "3..");
    expect(inspected).toMatchObject({ code: 0, err: "" });
    expect(inspected.out).toMatch(/^backup copy: sound\n {2}cluster +[\w-]+\n {2}peers +p1, p2, p3\n/);
    expect(inspected.out).toContain("command  { op: 'put', key: 'k', value: 'v' }");
    const { sound, entries } = JSON.parse((await flotilla("inspect", "copy", "--json", "--entries", "3..3")).out);
    expect({ sound, entries }).toMatchObject({ sound: true, entries: [{ index: 3 }] });

    const restored = await flotilla("restore", "copy", "new", "--peers", "a,b");
    expect(restored).toMatchObject({ code: 0, err: "" });
    expect(restored.out).toMatch(
      /^cluster [\w-]+ up to entry \d+, with the peers a, b\nrestored from cluster [\w-]+, as it was at 20/,
    );
    const supervisor = await startCluster({ directory: join(root, "new"), peers: ["a", "b"] });
    expect(await supervisor.query({ op: "get", key: "k" })).toBe("v");
  });

  test("use stdin and stdout in place of files", async () => {
    const folder = temporaryFolder();
    const node = `"${process.execPath}" "${command()}"`;
    const piped = `${node} backup data - | gzip | gunzip | tee "${folder}/copy" | ${node} restore - "${folder}/new"`;
    await promisify(execFile)("sh", ["-c", piped], { cwd: root });
    expect(readdirSync(join(folder, "new")).sort()).toEqual(["cluster.json", "p1", "p2", "p3"]);
    const { stdout } = await promisify(execFile)("sh", ["-c", `${node} inspect - < "${folder}/copy"`], { cwd: root });
    expect(stdout).toContain("backup -: sound");
  });

  test("report where a backup is broken", async () => {
    const folder = temporaryFolder();
    await flotilla("backup", "data", join(folder, "copy"));
    const bytes = readFileSync(join(folder, "copy"));
    bytes[bytes.byteLength - 20] = (bytes.at(-20) ?? 0) ^ 1;
    writeFileSync(join(folder, "copy"), bytes);
    const inspected = await flotilla("inspect", join(folder, "copy"));
    expect(inspected.code).toBe(1);
    expect(inspected.out).toMatch(
      /: BROKEN\n[\s\S]*problem +the backup is corrupt at byte \d+: a block fails its checksum/,
    );
    const restored = await flotilla("restore", join(folder, "copy"), join(folder, "new"));
    expect(restored).toMatchObject({
      code: 1,
      err: expect.stringMatching(/^flotilla: the backup is corrupt at byte \d+/),
    });
    expect(readdirSync(folder)).toEqual(["copy"]);
  });

  test.runIf(process.platform === "linux")("exit with 0 only if all output was written", async () => {
    const folder = temporaryFolder();
    const shell = async (line: string) => {
      const script = `flotilla() { "${process.execPath}" "${command()}" "$@"; }; ${line}; echo "\${PIPESTATUS[0]}"`;
      const { stdout, stderr } = await promisify(execFile)("bash", ["-c", script], { cwd: root });
      return stderr + stdout;
    };
    const file = join(folder, "file");
    expect(await shell(`flotilla backup data - > ${file} 2> /dev/full`)).toBe("0\n");
    // The limit leaves room for all but the end of the last write.
    truncateSync(file, (64 << 20) - statSync(file).size + 8);
    expect(await shell(`ulimit -f ${64 << 10}; flotilla backup data - >> ${file}`)).toMatch(
      /^flotilla: cannot write to stdout: EFBIG.*\n.*there is no backup\n1\n$/,
    );
    expect(await shell("flotilla --help > /dev/full")).toMatch(/^flotilla: cannot write to stdout: ENOSPC.*\n1\n$/);
    expect(await shell("flotilla check --help > /dev/full")).toMatch(/ENOSPC.*\n3\n$/);
    // The pipe's reader has left before the command starts.
    expect(await shell("exec 3> >(true); wait $!; flotilla inspect data >&3")).toBe("1\n");
  });

  test.for([
    ["SIGINT", 130],
    ["SIGHUP", 129],
  ] as const)("leave no files after %s", async ([signal, code]) => {
    const folder = temporaryFolder();
    const child = spawn(process.execPath, [command(), "restore", "-", join(folder, "new")], {
      stdio: ["pipe", "ignore", "ignore"],
    });
    const exited = new Promise((resolve) => child.once("exit", resolve));
    await flotilla("backup", "data", join(folder, "copy"));
    child.stdin?.write(readFileSync(join(folder, "copy")).subarray(0, -1));
    await until("it has begun", () => existsSync(join(folder, "new", "p1", "data.mdb")));
    child.kill(signal);
    expect(await exited).toBe(code);
    expect(readdirSync(folder)).toEqual(["copy"]);
  });

  test.each([
    [["backup"], "a directory is missing"],
    [["backup", "data"], "say which file"],
    [["backup", "data", "one", "two"], 'got also "two"'],
    [["restore"], "missing required argument 'source'"],
    [["restore", "copy"], "missing required argument 'directory'"],
    [["restore", "copy", "new", "--peer", "3"], "unknown option '--peer'"],
  ])("%j is wrong usage", async (args, message) => {
    const { code, err } = await flotilla(...args);
    expect(code).toBe(2);
    expect(err).toContain(message);
  });
});

test("backup and inspect accept all directories of a cluster while one is not mounted", async () => {
  const directories = emptyDirectories();
  const [a, b, c] = directories;
  const cluster = await startCluster({ directories });
  await allUp(cluster);
  await cluster.stop();
  rmSync(c, { recursive: true });
  expect(await flotilla("backup", a, b, c, join(temporaryFolder(), "copy"))).toMatchObject({ code: 0 });
  for (const paths of [directories, [c, a, b]]) {
    expect(await flotilla("inspect", ...paths)).toMatchObject({ code: 1, out: expect.stringContaining("is absent") });
  }
});
