import { spawnSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { kvSkeleton } from "../../../../src/tools/lab/grader/kv/skeleton.ts";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));

test("the skeletons of a key-value service pass a strict type check, in TypeScript and in JavaScript", async () => {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-skeleton-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const files = {
    "typed.ts": kvSkeleton(true),
    "plain.js": kvSkeleton(false),
    "package.json": '{ "type": "module" }',
    // Only the lab's types, so that the check does not read the whole library.
    "types.ts": ["lab-solution.ts", "lab-service.ts"]
      .map((file) => `export type * from ${JSON.stringify(join(ROOT, "src/tools/testing", file))};`)
      .join("\n"),
    "uses.ts": `import type { KvClerk, KvClerkEnvironment, KvServer, KvServerEnvironment } from "flotilla/testing";
      import * as typed from "./typed.ts";
      import * as plain from "./plain.js";
      [typed, plain] satisfies {
        Server: new (env: KvServerEnvironment) => KvServer;
        Clerk: new (env: KvClerkEnvironment) => KvClerk;
      }[];`,
    "tsconfig.json": JSON.stringify({
      extends: join(ROOT, "tsconfig.json"),
      compilerOptions: { checkJs: true, types: [], paths: { "flotilla/testing": [join(folder, "types.ts")] } },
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
