import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { open } from "../../src/index.ts";
import { isSoak } from "../built/seed.ts";
import { unpackAside } from "./open-states.ts";
import { FirstPurse, MIGRATED, Purse, SecondPurse } from "./purses.ts";
import { versionsOf } from "./versions.ts";

class WithCoupon extends Purse {
  coupon = "none";
}

class Hotfix extends Purse {
  remark = "none";
}

class ThirdPurse extends SecondPurse {
  static override version = 2;
  coupon = "none";

  override migrate(): void {}
}

const CASES = versionsOf("purses").flatMap((version) => ["stopped", "killed"].map((end) => [version, end]));

describe.each(CASES)("objects whose dropped fields version %s has recorded (%s)", (version, end) => {
  // In CI, the tests with several deploys take one directory of each version.
  const deploysOften = isSoak() || end === (version === "3582db5" ? "killed" : "stopped");

  function unpack() {
    const directory = join(unpackAside(`purses.${version}.tar.br`), end);
    const warnings: string[] = [];
    const logger = {
      debug() {},
      info() {},
      warn: (...parts: unknown[]) => warnings.push(JSON.stringify(parts)),
      error() {},
    };
    return { warnings, deploy: (release: typeof Purse) => open({ Purse: release }, { directory, logger }) };
  }

  test.runIf(deploysOften)("refuse older code that declares such a field, and keep their values", async () => {
    const { deploy } = unpack();
    const lacks = (field: string) => ({
      code: "ERR_MACHINE_MODULE",
      message: expect.stringContaining(`lacks the field ${field}`),
    });
    {
      await using app = await deploy(FirstPurse);
      for (const id of [...Object.keys(MIGRATED), "created"]) {
        await expect(app.Purse.get(id).set({ total: 1 }), id).rejects.toMatchObject(lacks("total"));
      }
      expect(await app.Purse.get("unmigrated").fields()).toEqual({ notes: [], total: 7, coupon: "spring" });
    }
    {
      await using app = await deploy(WithCoupon);
      for (const id of Object.keys(MIGRATED)) {
        await expect(app.Purse.get(id).fields(), id).rejects.toMatchObject(lacks("coupon"));
      }
    }
    await using app = await deploy(SecondPurse);
    for (const [id, notes] of Object.entries(MIGRATED)) {
      expect(await app.Purse.get(id).fields()).toEqual({ notes, amount: 7, visits: 1 });
    }
    expect(await app.Purse.get("created").fields()).toEqual({ notes: [], amount: 9 });
    expect(await app.Purse.get("unmigrated").fields()).toEqual({ notes: [], amount: 7 });
  });

  test.runIf(deploysOften)("admit older code with a field that no migration has dropped", async () => {
    const { deploy } = unpack();
    await expect(deploy(Hotfix)).rejects.toThrow("Purse has lost total, coupon and gained remark");
    await (await deploy(Purse)).stop();
    await using app = await deploy(Hotfix);
    for (const [id, notes] of Object.entries(MIGRATED)) {
      expect(await app.Purse.get(id).fields()).toEqual({ notes, amount: 7, visits: 1, remark: "none" });
    }
    expect(await app.Purse.get("created").fields()).toEqual({ notes: [], amount: 9, remark: "none" });
  });

  test("warn of a later version that declares such a field again", async () => {
    const { deploy, warnings } = unpack();
    await using app = await deploy(ThirdPurse);
    for (const [id, notes] of Object.entries(MIGRATED)) {
      expect(await app.Purse.get(id).fields()).toMatchObject({ notes, amount: 7, coupon: "none" });
    }
    expect(warnings).toContainEqual(expect.stringMatching(/field coupon gets its initial value.*has dropped/));
  });
});
