import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../src/index.ts";
import { PATIENT, STEADY, temporaryFolder } from "../../actors/fixtures/cluster.ts";

class Note {
  text = "";
  write(text: string): void {
    this.text = text;
  }
  read(): string {
    return this.text;
  }
}

function bytesIn(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return names.reduce((sum, name) => sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0), 0);
}

test.each([
  { durability: "disk", peers: 3 },
  { durability: "process", peers: 1 },
] as const)(
  "replacing each peer gives back the space of deleted objects, while calls continue (%o)",
  async (options) => {
    const directory = temporaryFolder();
    const app = await open({ Note }, { directory, ...STEADY, ...options });
    onTestFinished(() => app.stop());
    const ids = Array.from({ length: 100 }, (_, n) => `n${n}`);
    await Promise.all(ids.map((id) => app.Note.get(id, PATIENT).write(id.padEnd(100_000, "x"))));
    await Promise.all(ids.slice(1).map((id) => app.Note.delete(id, PATIENT)));
    const before = bytesIn(directory);

    let isDone = false;
    let written = 0;
    const writing = (async () => {
      while (!isDone) await app.Note.get("busy", PATIENT).write(String(++written));
    })();
    const { supervisor } = app;
    for (const peer of supervisor.peers.values()) await peer.snapshot();
    for (const id of supervisor.configuration.voters) await supervisor.replacePeer(id);
    isDone = true;
    await writing;

    expect(bytesIn(directory)).toBeLessThan(before / 3);
    expect(await app.Note.get("n0", PATIENT).read()).toBe("n0".padEnd(100_000, "x"));
    expect(await app.Note.get("busy", PATIENT).read()).toBe(String(written));
  },
);
