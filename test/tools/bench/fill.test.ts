import { expect, test } from "vitest";
import { fill } from "../../../src/tools/bench/harness/key-value.ts";

const { signal } = new AbortController();

/** A cluster in which `fails` decides for each attempt whether the command fails. */
function cluster(fails: (attempt: number) => boolean) {
  const written = new Map<string, string>();
  let attempts = 0;
  const propose = async (command: unknown) => {
    if (fails(++attempts)) throw new Error("no leader");
    const { key, value } = command as { key: string; value: string };
    written.set(key, value);
    return { index: 0, term: 0, result: undefined as never };
  };
  return { written, propose };
}

test("all keys are written, although some commands fail", async () => {
  const { written, propose } = cluster((attempt) => attempt % 3 === 0);
  await fill({ signal }, { propose }, { keys: 50, bytes: 20 });
  expect(written.size).toBe(50);
  expect(new Set(written.values()).size).toBe(50);
  for (const value of written.values()) expect(value).toHaveLength(20);
});

test("fill rejects for a cluster in which all commands fail", async () => {
  const { propose } = cluster(() => true);
  await expect(fill({ signal }, { propose }, { keys: 50, bytes: 20 })).rejects.toThrow("no leader");
});
