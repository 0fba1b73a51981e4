import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { open, restore } from "../../src/index.ts";

class Counter {
  count = 0;
  add(): number {
    return ++this.count;
  }
}

test("objects of format 2 open if their saved state is older than their first command", async () => {
  const root = mkdtempSync(join(tmpdir(), "flotilla-young-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const stored = readFileSync(new URL("data/young-objects.ea6ca9d.backup-1.br", import.meta.url));
  writeFileSync(join(root, "backup 2"), brotliDecompressSync(stored));
  // The second round restores a backup of the upgraded cluster, which still begins with that state.
  for (const count of [2, 3]) {
    const directory = join(root, `data ${count}`);
    await restore(join(root, `backup ${count}`), directory);
    await using app = await open({ Counter }, { directory, peers: 1 });
    expect(await app.Counter.get("a").add()).toBe(count);
    await app.supervisor.backup(join(root, `backup ${count + 1}`));
  }
});
