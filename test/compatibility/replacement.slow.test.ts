import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { forReading } from "../../src/cluster/options/supervisor-options.ts";
import { open, Supervisor } from "../../src/index.ts";
import { storeMachine } from "../../src/services/object/store/engine-options.ts";
import { isSoak } from "../built/seed.ts";
import { unpackAside } from "./open-states.ts";
import { Purse } from "./purses.ts";
import { STAGES } from "./replacement.ts";
import { versionsOf } from "./versions.ts";

const FINISHED = { voters: ["p1", "p3", "p4"], learners: [], removed: ["p2"] };

const VERSIONS = versionsOf("replacement");

describe.each(VERSIONS)("a replacement that was killed in version %s", (version) => {
  const unpack = (stage: string) => join(unpackAside(`replacement.${version}.tar.br`), stage);
  const recordsIn = (directory: string) =>
    JSON.parse(readFileSync(join(directory, "cluster.json"), "utf8")).successions;
  const RECORD = { peer: "p2", successor: "p4", isVoter: true, voters: 3, kind: "replace" };
  // In CI, each directory gets one of the two tests, and the versions take turns, so each stage gets both.
  const isTurnOf = (turn: number) => (_: unknown, at: number) =>
    isSoak() || (at + VERSIONS.indexOf(version)) % 2 === turn;
  const reported = Object.entries(STAGES).filter(isTurnOf(1));
  const resumed = Object.keys(STAGES).filter(isTurnOf(0));

  test.each(reported)("is reported, and finished without a call (%s)", async (stage, configuration) => {
    const directory = unpack(stage);
    expect(recordsIn(directory)).toEqual([RECORD]);
    {
      // A read-only start leaves the replacement as it is. That of `open` would refuse the earlier format of the objects.
      const machine = storeMachine({ isShared: false });
      await using supervisor = await Supervisor.start(forReading({ directory, machine }));
      await expect.poll(() => supervisor.configuration).toEqual(configuration);
      const { problems } = await supervisor.health({ timeoutMs: 60_000 });
      expect(problems.map(({ code }) => code)).toContain("replacement-unfinished");
    }
    await using app = await open({ Purse }, { directory });
    await expect.poll(() => app.supervisor.configuration).toEqual(FINISHED);
    await expect.poll(() => recordsIn(directory)).toMatchObject([{ ...RECORD, end: "finished" }]);
    await expect.poll(() => readdirSync(directory).filter((name) => /^p\d/.test(name))).toEqual(FINISHED.voters);
    // The successor is now needed for a majority.
    await app.supervisor.transferLeadership("p4", { timeoutMs: 60_000 });
    await app.supervisor.peer("p1").stop();
    await app.Purse.get("one").set({ visits: 1 });
    expect(await app.Purse.get("one").fields()).toEqual({ notes: [stage], visits: 1 });
  });

  test.each(resumed)("is resumed by the same call (%s)", async (stage) => {
    await using app = await open({ Purse }, { directory: unpack(stage) });
    expect((await app.supervisor.replacePeer("p2", {}, { timeoutMs: 60_000 })).id).toBe("p4");
    expect(app.supervisor.configuration).toEqual(FINISHED);
  });
});
