import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { seededRandom } from "../../../../src/base/random.ts";
import { readCodeFile, writeCodeFile } from "../../../../src/cluster/deploy/kept/code-file.ts";
import { published } from "../../../built/compiled.ts";
import { isSoak, soakSeed } from "../../../built/seed.ts";
import { RecordedDisk } from "../../../soak/power/disk.ts";
import { canRecord, readRecording, recordingEnvironment } from "../../../soak/power/recording.ts";
import { projectOf, shop } from "./project.ts";

const LOSSES = isSoak() ? 4 : 1;

const APP = `import { writeSync } from "node:fs";
  import { Supervisor } from ${JSON.stringify(pathToFileURL(published("src/index.ts")))};
  const [directory, amount] = process.argv.slice(2);
  const supervisor = await Supervisor.start({ machine: new URL("shop.mjs", import.meta.url), directory, peers: 1 });
  if (amount) await supervisor.propose(Number(amount), { timeoutMs: 60_000 });
  writeSync(1, "done\\n");
  process.exit();`;

test.runIf(canRecord())("a power loss after a reply, or during the previous code's run, loses no code", async () => {
  const app = projectOf({ "shop.mjs": shop(1), "app.mjs": APP }, "shop.mjs", { peers: 1 });
  const root = join(realpathSync(app.base), "disk");
  mkdirSync(root);
  const disk = new RecordedDisk(root);
  const record = (name: string, ...args: string[]) => {
    const log = join(app.base, `${name}.log`);
    const env = { ...process.env, ...recordingEnvironment({ root, log, fails: 0, seed: 0, folder: app.base }) };
    execFileSync(process.execPath, ["app.mjs", join(root, "data"), ...args], { cwd: app.root, env });
    return [...readRecording(log)];
  };
  const first = record("first", "100");
  app.write({ "shop.mjs": shop(10) });
  const events = [...first, ...record("second")];
  const random = seededRandom(soakSeed());
  const reply = first.findIndex(({ kind }) => kind === "said");
  const drawn = Array.from(
    { length: LOSSES },
    () => first.length + Math.floor(random() * (events.length - first.length)),
  );
  for (const [at, event] of events.entries()) {
    disk.apply(event);
    if (at !== reply && !drawn.includes(at)) continue;
    const left = join(app.base, `loss${at}`);
    disk.lose(left, at === reply ? { content: "lost", names: "lost" } : { content: "torn", names: "mixed" }, random);
    // On a real disk, a file that survives keeps its inode.
    const folder = join(left, "data", "p1");
    for (const name of readdirSync(folder).filter((file) => file.startsWith("code-"))) {
      const { text } = readCodeFile(join(folder, name));
      if (text !== undefined) writeCodeFile(join(folder, name), text);
    }
    expect(await app.deposit({ directory: join(left, "data"), durability: "disk" }), `event ${at}`).toBe(189);
  }
});
