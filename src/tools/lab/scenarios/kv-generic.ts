import type { KvCaller, KvLab } from "./kv-lab.ts";
import { ELECTION_MS, expect } from "./lab.ts";

/** What varies between the tests of the lab's key-value service. */
export interface KvTest {
  readonly clients: number;
  readonly unreliable: boolean;
  readonly crash: boolean;
  readonly partitions: boolean;
  /** Whether peers take snapshots, so that their logs must stay short. */
  readonly snapshots: boolean;
  /** Whether clients write to each other's keys. */
  readonly randomKeys: boolean;
}

const ITERATIONS = 3;
const ROUND_MS = 5_000;
/** The maximum size of a log: eight times the lab's maxraftstate of 1,000 bytes. */
export const MAX_LOG_BYTES = 8_000;

/** The lab's GenericTest: clients append and read while the network and the peers fail under them. */
export async function genericTest(lab: KvLab, test: KvTest): Promise<void> {
  const callers = await Promise.all(Array.from({ length: test.clients }, () => lab.client()));
  for (let round = 1; round <= ITERATIONS; round++) {
    lab.step(`round ${round} of ${ITERATIONS}: clients append and read`);
    const phase = { isOver: false };
    const working = Promise.all(callers.map((caller, me) => work(lab, caller, me, round, test, phase)));
    // Awaited below. If something else fails first, this rejection must not stay unhandled.
    working.catch(() => {});
    if (test.partitions) await partition(lab, ROUND_MS);
    else await lab.sleep(ROUND_MS);
    phase.isOver = true;
    if (test.partitions) {
      lab.step(`round ${round} of ${ITERATIONS}: heal the partition`);
      await lab.partition();
      await lab.sleep(ELECTION_MS);
    }
    if (test.crash) {
      lab.step(`round ${round} of ${ITERATIONS}: crash and restart all`);
      for (const id of lab.ids) await lab.crash(id);
      await lab.sleep(ELECTION_MS);
      await lab.restart(...lab.ids);
    }
    const written = await working;
    if (!test.randomKeys) {
      for (const [me, caller] of callers.entries()) {
        const value = await caller.get(keyOf(round, me));
        expect(value === written[me], () => `${caller.name} has written "${written[me]}", but reads "${value}".`);
      }
    }
    if (test.snapshots) await lab.expectShortLogs(MAX_LOG_BYTES);
  }
  await lab.check();
}

/** The key of a client in a round. Histories are checked key by key, so new keys in each round keep them short. */
function keyOf(round: number, client: number): string {
  return `${round}.${client}`;
}

/** Appends, puts and reads until the round is over. @returns what the client has appended to its own key. */
async function work(
  lab: KvLab,
  caller: KvCaller,
  me: number,
  round: number,
  { clients, randomKeys }: KvTest,
  phase: { readonly isOver: boolean },
): Promise<string> {
  let written = "";
  for (let at = 0; !phase.isOver; at++) {
    const key = keyOf(round, randomKeys ? lab.below(clients) : me);
    const text = `x ${me} ${at} y`;
    if (lab.happens(0.5)) {
      await caller.append(key, text);
      written += text;
    } else if (randomKeys && lab.happens(0.1)) {
      await caller.put(key, text);
    } else {
      const value = await caller.get(key);
      expect(randomKeys || value === written, () => `${caller.name} has written "${written}", but reads "${value}".`);
    }
    await lab.pace(clients);
  }
  return written;
}

/** After a second without faults, repeatedly partitions the peers at random. */
async function partition(lab: KvLab, ms: number): Promise<void> {
  const end = lab.now() + ELECTION_MS + ms;
  await lab.sleep(ELECTION_MS);
  while (lab.now() < end) {
    await lab.partition(lab.ids.filter(() => lab.happens(0.5)));
    await lab.sleep(ELECTION_MS + lab.below(200));
  }
}
