import { describe, expect, test, vi } from "vitest";
import { Tally, tally } from "../fixtures/encoded.ts";
import { MemoryCluster } from "../memory-cluster.ts";

// One release cannot decode a count of 13, and the other can. What is stored must survive the first.

function release(decode: typeof tally.decode) {
  class Score {
    static classes = { Tally: { ...tally, decode } };
    static reads = ["show"] as const;
    tally = new Tally(0);
    padding = "";

    set(count: number, length: number): void {
      this.tally = new Tally(count);
      this.pad(length);
    }

    pad(length: number): void {
      this.padding = "x".repeat(length);
    }

    show(): number[] {
      return [this.tally.add(), this.padding.length];
    }
  }
  return { Score };
}

const decodeAny: typeof tally.decode = ({ count }) => new Tally(count);
const REFUSED = { code: "ERR_MACHINE_MODULE", message: expect.stringContaining("unlucky") };

async function start() {
  const cluster = new MemoryCluster();
  const decode = vi.fn(tally.decode);
  const faulty = await cluster.openMany(release(decode));
  const sound = await cluster.openMany(release(decodeAny));
  return {
    decode,
    faulty: faulty.Score.get("a"),
    sound: sound.Score.get("a"),
    [Symbol.asyncDispose]: async () => void (await Promise.all([faulty.stop(), sound.stop()])),
  };
}

describe.each([
  ["small", 1],
  ["large", 5_000],
])("a %s object", (_, length) => {
  test("that cannot be decoded is not taken for an absent one by the later calls of the batch", async () => {
    await using run = await start();
    await run.sound.set(13, length);
    const outcomes = await Promise.allSettled([run.faulty.show(), run.faulty.set(1, 1), run.faulty.set(2, 2)]);
    expect(outcomes).toMatchObject([{ reason: REFUSED }, { reason: REFUSED }, { reason: REFUSED }]);
    expect(await run.sound.show()).toEqual([13, length]);
  });

  test("whose change by another process cannot be decoded is refused until the next change", async () => {
    await using run = await start();
    await run.faulty.set(1, length);
    await run.sound.set(13, length);
    await expect(run.faulty.show()).rejects.toMatchObject(REFUSED);
    await run.sound.set(14, length);
    expect(await run.faulty.show()).toEqual([14, length]);
  });

  test("is stored although it cannot be decoded for its conversion to the other size", async () => {
    await using run = await start();
    await run.decode.withImplementation(decodeAny, () => run.faulty.set(13, length));
    await run.faulty.pad(5_001 - length);
    expect(await run.sound.show()).toEqual([13, 5_001 - length]);
    await expect(run.faulty.show()).rejects.toMatchObject(REFUSED);
  });
});
