import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { open } from "../../../src/index.ts";
import { PATIENT, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { command } from "../../built/command.ts";

class Row {
  static indexes = { byRank: ["rank"] } as const;
  rank = 0;

  assign(fields: object): void {
    Object.assign(this, fields);
  }
}

async function objects(...args: string[]) {
  const child = spawn(process.execPath, [command(), "objects", ...args]);
  const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
  return { code, out, err };
}

test("--csv writes the columns of all objects, from any source and from all pages of an index", async () => {
  const [directory = "", archive = "", backup = ""] = ["data", "archive", "backup"].map((name) =>
    join(temporaryFolder(), name),
  );
  await using app = await open({ Row, Rows: class extends Row {} }, { directory, archive, peers: 1 });
  await app.Row.get("=a", PATIENT).assign({ rank: -1, id: 7, "@note": "one\ntwo" });
  await app.Row.get("b", PATIENT).assign({ toString: new Date(0) });
  const ranks = Array.from({ length: 1_100 }, (_, rank) => rank);
  await Promise.all(ranks.map((rank) => app.Rows.get(`r${rank}`, PATIENT).assign({ rank, note: "x".repeat(1_000) })));
  await app.Rows.waitForIndex("byRank");
  await app.supervisor.backup(backup);
  await app.archived(PATIENT);

  const out = `id,rank,fields.id,'@note,toString\n'=a,-1,7,"one\ntwo",\nb,0,,,1970-01-01T00:00:00.000Z\n`;
  for (const source of [directory, archive, backup])
    expect(await objects(source, "Row", "--csv")).toMatchObject({ code: 0, out });
  const csv = (args: string) => objects(directory, "--csv", ...args.split(" "));
  const lines = ["id,rank\n", ...ranks.map((rank) => `r${rank},${rank}\n`)];
  expect((await csv("Rows --index byRank --select id --select rank")).out).toBe(lines.join(""));
  expect((await csv("Rows --index byRank --select rank --limit 1001")).out).toBe(lines.slice(0, 1_002).join(""));
  expect(await csv("Rows --index byRank --where none --select rank")).toMatchObject({ code: 0, out: lines[0] });
  expect(await csv("Row --select rnak --select rank")).toEqual({
    code: 0,
    out: "id,rnak,rank\n'=a,,-1\nb,,0\n",
    err: expect.stringContaining('no object has the field "rnak"'),
  });
  expect(await csv("Ro")).toEqual({ code: 1, out: "", err: expect.stringContaining("no object of the class") });

  // A reader that leaves early causes no message, and leaves no file.
  const TMPDIR = temporaryFolder();
  const child = spawn(process.execPath, [command(), "objects", directory, "Rows", "--csv"], {
    env: { ...process.env, TMPDIR },
  });
  child.stdout.once("data", () => child.stdout.destroy());
  const [err] = await Promise.all([text(child.stderr), once(child, "close")]);
  expect([err, readdirSync(TMPDIR).filter((name) => name.startsWith("flotilla"))]).toEqual(["", []]);
});
