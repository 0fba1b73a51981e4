import { describe, expect, it } from "vitest";
import { isSoak, soakSeed } from "../built/seed.ts";
import { blockedApp } from "../soak/blocked-app.ts";
import { exits } from "../soak/exits.ts";
import { sigkills } from "../soak/sigkills.ts";
import { supervisorDeaths } from "../soak/supervisor-deaths.ts";

// Short runs of the soak tests in test/soak, each of which throws if one of its checks fails.

describe("an app", () => {
  it("that calls process.exit(7) under load ends with code 7, and does not hang", async () => {
    // The second app exits while its cluster starts.
    const figures = await exits({ times: isSoak() ? 5 : 2, seed: soakSeed(), dist: false }, 20_000);
    expect(figures.acknowledged).toBeGreaterThan(0);
  });

  it("that is killed under load finds every acknowledged command when it starts again", async () => {
    const figures = await sigkills({ times: isSoak() ? 3 : 1, seed: soakSeed(), dist: false });
    expect(figures["acknowledged, and there"]).toBeGreaterThan(0);
  });

  it("that blocks its thread for three seconds under load causes no election", async () => {
    const figures = await blockedApp({ times: 1, seed: soakSeed(), dist: false }, [1_000, 2_000]);
    expect(figures.acknowledged).toBeGreaterThan(0);
  });
});

describe("the death of the supervisor's thread under load", () => {
  it("settles every pending call, and the directory opens again in the same process", async () => {
    const figures = await supervisorDeaths({ times: isSoak() ? 3 : 2, seed: soakSeed(), dist: false });
    expect(figures["acknowledged, and there"]).toBeGreaterThan(0);
  });
});
