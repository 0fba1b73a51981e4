import { describe, expect, inject, it } from "vitest";
import { editedKv } from "../fixtures/kv/edited.ts";
import { after, RECORD } from "../fixtures/kv/edits.ts";
import { KV_MUTANTS, type Symptom } from "../fixtures/kv/mutants.ts";
import type { Edit } from "../fixtures/mutants.ts";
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
    const expected = new RegExp(symptoms.map((symptom) => HEADLINES[symptom].source).join("|"));
    const search = async (seed: number) => {
      const { failure } = await grade(`Search${part}`, editedKv(edits), seed);
      expect(failure?.file).toBe("kv");
      expect(failure?.operations.length).toBeLessThanOrEqual(3);
      return failure?.message.split("\n")[0] ?? "";
    };
    // Every search must find it. In a rare run the history fits another mistake too, as a lost put fits a repeated earlier one.
    const headline = await search(inject("seed"));
    expect(expected.test(headline) ? headline : await search(inject("seed") + 1)).toMatch(expected);
  });

  it.each<[string, Edit[], RegExp]>([
    [
      "does not await a put",
      [['await this.perform("put"', 'void this.perform("put"']],
      /in no log.*Does it await its call/s,
    ],
  ])("%s", async (_, edits, expected) => {
    // Each of these can also show in another way, so it gets several searches.
    const messages: unknown[] = [];
    for (let at = 0; at < 20 && !expected.test(`${messages.at(-1)}`); at++)
      messages.push((await grade("Search4A", editedKv(edits), inject("seed") + at)).failure?.message);
    expect(messages).not.toContain(undefined);
    expect(messages.at(-1)).toMatch(expected);
  });

  it("takes a write for a retry if the clerk's last one was equal to it", async () => {
    const isEqual =
      "if (this.last?.[clerk] === op + key + value) return ''; (this.last ??= {})[clerk] = op + key + value;";
    const { failure } = await grade("Search4A", editedKv([after(RECORD, isEqual)]), inject("seed"));
    expect(failure?.message).toMatch(/is stale: .* without clerk \d's append/);
  });
});
