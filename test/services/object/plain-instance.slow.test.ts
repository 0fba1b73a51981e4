import { expect, test } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { seededRandom } from "../../../src/base/random.ts";
import { isSoak, seeds } from "../../built/seed.ts";
import { MemoryCluster } from "./memory-cluster.ts";
import { randomClass } from "./random-class.ts";

const SEEDS = seeds(isSoak() ? 20 : 8);
const ROUNDS = 30;

test.each(SEEDS)(
  "a generated class behaves as a plain instance through throws, kills, changed code and conflicts: seed %i",
  async (seed) => {
    const random = seededRandom(seed);
    const draw = (count: number) => Math.floor(random() * count);
    const cluster = new MemoryCluster();
    const plain = new (randomClass(seed, 0))();
    const releases = new Set([0]);
    const hostCount = 1 + draw(3);
    const open = (release: number) => {
      if (!releases.has(release)) Reflect.set(plain, `release${release}`, new Map([[release, [release]]]));
      releases.add(release);
      const options = { commandBytes: random() < 0.3 ? 1_024 : 1 << 20, isAlone: hostCount === 1 };
      return cluster.open(randomClass(seed, release), options);
    };
    const hosts = await Promise.all(Array.from({ length: hostCount }, () => open(0)));
    const any = () => hosts[draw(hostCount)] as (typeof hosts)[number];

    /** Calls on all hosts at once, which the plain instance then gets in the order in which they took effect. */
    const callTogether = async () => {
      const calls = Array.from({ length: 1 + draw(8) }, async () => {
        const [callSeed, throws] = [draw(2 ** 30), random() < 0.25];
        const call = any().object.change(callSeed, throws);
        if (!throws) return [{ callSeed, result: await call }];
        await expect(call).rejects.toThrow("as planned");
        return [];
      });
      const done = (await Promise.all(calls)).flat().sort((one, other) => one.result.ticket - other.result.ticket);
      for (const { callSeed, result } of done) expect(result).toEqual(plain.change(callSeed, false));
    };

    /** A call whose command or answer is lost. Meanwhile, and afterwards, reads see nothing that is not committed. */
    const callInDoubt = async () => {
      const [host, callSeed, arrives, isSlow] = [any(), draw(2 ** 30), random() < 0.5, random() < 0.15];
      await host.object.count();
      const before = plain.show();
      cluster.fault = async (apply) => {
        // It has no answer if the call has frozen a shared object, which cannot be rewound.
        const local = host.with({ consistency: "local", timeoutMs: 100 });
        if (isSlow) expect(await local.show().catch(() => before)).toBe(before);
        if (arrives) apply();
        throw new RaftError("ERR_UNKNOWN_OUTCOME", "lost", { outcome: "unknown" });
      };
      const error = await host.object.change(callSeed, false).catch((thrown) => thrown);
      expect(error).toBeInstanceOf(RaftError);
      const isApplied = (await host.object.count()) > plain.tickets;
      if (error.outcome === "not-applied") expect(isApplied).toBe(false);
      if (isApplied) plain.change(callSeed, false);
    };

    for (let round = 0; round < ROUNDS; round++) {
      const chance = random();
      if (chance < 0.7) await callTogether();
      else if (chance < 0.8) await callInDoubt();
      else if (chance < 0.9) expect(await any().object.show()).toBe(plain.show());
      else {
        const at = draw(hostCount);
        await hosts[at]?.stop();
        hosts[at] = await open(draw(3));
      }
    }
    for (const host of hosts) expect(await host.object.show()).toBe(plain.show());
    const restarted = await open(0);
    expect(await restarted.object.show()).toBe(plain.show());

    // No row outlives the values that it held.
    await restarted.object.clear();
    hosts.push(restarted, await open(0));
    expect([...cluster.rows.keys()]).toEqual([""]);
    await Promise.all(hosts.map((host) => host.stop()));
  },
);
