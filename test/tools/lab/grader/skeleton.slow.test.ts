import { spawnSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { skeletonFor } from "../../../../src/tools/lab/grader/skeleton.ts";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));

test("the skeletons are solutions to a strict type check, in TypeScript and in JavaScript", async () => {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-skeleton-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const names = ["typed.ts", "plain.js", "module.mjs", "common.cjs"];
  const files = {
    ...Object.fromEntries(names.map((name) => [name, skeletonFor(name)])),
    "package.json": '{ "type": "module" }',
    "uses.ts": `import type { SolutionClass } from "flotilla/testing";
      ${names.map((name, at) => `import Raft${at} from "./${name}"; Raft${at} satisfies SolutionClass;`).join("\n")}`,
    "tsconfig.json": JSON.stringify({
      extends: join(ROOT, "tsconfig.json"),
      compilerOptions: {
        checkJs: true,
        types: [],
        paths: { "flotilla/testing": [join(ROOT, "src/tools/testing/lab-solution.ts")] },
      },
      include: ["."],
    }),
  };
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text);
  const tsc = join(ROOT, "node_modules/typescript/bin/tsc");
  expect(spawnSync(process.execPath, [tsc, "-p", folder], { encoding: "utf8" })).toMatchObject({
    stdout: "",
    status: 0,
  });
});
