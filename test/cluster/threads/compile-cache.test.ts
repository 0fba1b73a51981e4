import { chmodSync, chownSync, mkdirSync, readdirSync, realpathSync, rmSync, statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { withCompileCache } from "../../../src/cluster/threads/compile-cache.ts";
import { runTask } from "../../../src/cluster/threads/task.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";

const user = process.geteuid?.();

describe.runIf(user !== undefined)("the compile cache", () => {
  let temporary: string;
  let cache: string;

  beforeEach(() => {
    temporary = join(realpathSync(temporaryFolder()), "tmp");
    cache = join(temporary, `node-compile-cache-${user}`);
    mkdirSync(temporary, { mode: 0o700 });
    vi.stubEnv("TMPDIR", temporary);
    return () => void vi.unstubAllEnvs();
  });

  test("gets the code of a thread, in a folder that only its user can enter", async () => {
    for (const name of ["COMPILE_CACHE", "DISABLE_COMPILE_CACHE", "V8_COVERAGE"]) vi.stubEnv(`NODE_${name}`, undefined);
    chmodSync(temporary, 0o1777);
    // The thread loads the module, and then misses its default export.
    await expect(runTask("version", undefined)).rejects.toThrow(TypeError);
    const files = () => readdirSync(cache, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    await expect.poll(files).not.toEqual([]);
    expect(statSync(cache).mode & 0o777).toBe(0o700);
    expect(process.env["NODE_COMPILE_CACHE"]).toBeUndefined();
  });

  test.each([
    { NODE_DISABLE_COMPILE_CACHE: "1" },
    { NODE_COMPILE_CACHE: "/chosen" },
    { NODE_V8_COVERAGE: "/coverage" },
  ])("leaves the environment %j alone", (env) => {
    expect(withCompileCache(env)).toEqual(env);
    expect(readdirSync(temporary)).toEqual([]);
  });

  const unsafe: Record<string, () => void> = {
    "others can write it": () => chmodSync(cache, 0o777),
    "its group can enter it": () => chmodSync(cache, 0o750),
    "others can replace it": () => chmodSync(temporary, 0o777),
    "others can replace the temporary folder": () => chmodSync(join(temporary, ".."), 0o770),
    "it is a link"() {
      rmSync(cache, { recursive: true });
      symlinkSync(temporary, cache);
    },
    "the temporary folder is missing": () => rmSync(temporary, { recursive: true }),
    ...(user === 0 && {
      "another user owns it": () => chownSync(cache, 1, 1),
      "another user owns the temporary folder": () => chownSync(temporary, 1, 1),
    }),
  };

  test.each(Object.entries(unsafe))("is not used if %s, also by the child of a thread that has it", (_, spoil) => {
    const inherited = withCompileCache({ OTHER: "kept" });
    expect(inherited).toEqual({ OTHER: "kept", NODE_COMPILE_CACHE: cache });
    spoil();
    expect(withCompileCache({})).toEqual({});
    expect(withCompileCache(inherited)).toEqual({ OTHER: "kept" });
  });
});
