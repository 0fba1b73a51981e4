import { describe, expect, inject, it } from "vitest";
import { editedKv } from "../fixtures/kv/edited.ts";
import { after, RECORD } from "../fixtures/kv/edits.ts";
import { KV_MUTANTS, type Symptom } from "../fixtures/kv/mutants.ts";
import { grade } from "./grade.ts";

const HEADLINES: Record<Symptom, RegExp> = {
  "applied twice": /was applied twice/,
  "acknowledged but in no log": /was acknowledged.* in no log/,
  "stale get": /is stale|the result of another operation/,
  "never ended": /never ended/,
  "log too large": /log is too large/,
  "snapshot too large": /snapshot is too large/,
  "unwanted snapshot": /although maxRaftState is undefined/,
  "too slow": /is too slow/,
  exception: /^(Server|Clerk) \d threw /,
};

describe("the search finds and names the mistake of a service that", { timeout: 300_000 }, () => {
  it.each(Object.entries(KV_MUTANTS))("%s", async (_, { part, symptoms, edits }) => {
    const { failure } = await grade(`Search${part}`, editedKv(edits), inject("seed"));
    expect(failure?.file).toBe("kv");
    const expected = new RegExp(symptoms.map((symptom) => HEADLINES[symptom].source).join("|"));
    expect(failure?.message.split("\n")[0]).toMatch(expected);
    expect(failure?.operations.length).toBeLessThanOrEqual(3);
  });

  it("takes a write for a retry if the clerk's last one was equal to it", async () => {
    const isEqual =
      "if (this.last?.[clerk] === op + key + value) return ''; (this.last ??= {})[clerk] = op + key + value;";
    const { failure } = await grade("Search4A", editedKv([after(RECORD, isEqual)]), inject("seed"));
    expect(failure?.message).toMatch(/is stale: .* without clerk \d's append/);
  });
});
