import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { inspectArchive } from "../../src/cluster/archive/inspect-archive.ts";
import { open } from "../../src/index.ts";
import { Lottery } from "./lottery.ts";
import { unpackAside } from "./open-states.ts";
import { versionsOf } from "./versions.ts";

const logger = { debug() {}, info() {}, warn() {}, error() {} };

describe.each(versionsOf("raffle"))("a directory of version %s", (version) => {
  function unpack(name: string, writer = name) {
    const folder = unpackAside(`raffle.${version}.tar.br`);
    const directory = join(folder, name);
    const archive = { url: join(folder, `${writer}-archive`), retainMs: Number.POSITIVE_INFINITY };
    /** Compacts the log in two runs without the archive, after which it has forgotten the archive's last term. */
    async function runAside(): Promise<void> {
      for (let run = 0; run < 2; run++) {
        await using app = await open({ Lottery }, { directory, snapshotEvery: 1 });
        for (let draw = 0; draw < 20; draw++) await app.Lottery.get("other").draw();
        await Promise.all(app.supervisor.peers.map((peer) => peer.snapshot()));
      }
    }
    return { url: archive.url, start: () => open({ Lottery }, { directory, archive, logger }), runAside };
  }

  test.each([
    ["stopped", false],
    ["killed", false],
    ["killed", true],
  ])("that was %s continues its archive (after runs without it: %s)", async (name, runsAside) => {
    const { start, runAside } = unpack(name);
    if (runsAside) await runAside();
    await using app = await start();
    expect(await app.Lottery.get("one").draw()).toHaveLength(3);
    await app.archived({ timeoutMs: 60_000 });
  });

  test("gives its archive a base of the latest format, which stops the versions that would misread the new commands", async () => {
    const { url, start } = unpack("stopped");
    const { format, bases } = await inspectArchive(url);
    expect(format).toBe(1);
    await using _app = await start();
    await expect.poll(() => inspectArchive(url)).toMatchObject({ format: 6, bases: [...bases, {}], problems: [] });
  });

  test("that was copied while it ran is refused, before and after runs without the archive", async () => {
    const { start, runAside } = unpack("killed-copy", "killed");
    await expect(start()).rejects.toMatchObject({ code: "ERR_ARCHIVE_MISMATCH" });
    await runAside();
    await expect(start()).rejects.toMatchObject({ code: "ERR_ARCHIVE_MISMATCH" });
  });
});
