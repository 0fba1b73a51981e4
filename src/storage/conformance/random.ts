import assert from "node:assert/strict";
import { below, type Random, seededRandom } from "../../base/random.ts";
import type { Save } from "../../raft/effects.ts";
import {
  begin,
  type CaseBody,
  crashAndCheck,
  dataOf,
  EXISTING_STORE,
  type StoreFixture,
  type Subject,
} from "./subject.ts";

const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8];
const STEPS = 80;

/** The kinds of saves that a test performs. */
interface Mixture {
  readonly what: string;
  readonly snapshots: boolean;
  /** The maximum size of an entry's data, and of a chunk. */
  readonly entryBytes: number;
  readonly chunkBytes: number;
}

const MIXTURES: readonly Mixture[] = [
  { what: "", snapshots: false, entryBytes: 300, chunkBytes: 0 },
  { what: " with snapshots", snapshots: true, entryBytes: 300, chunkBytes: 3_000 },
  { what: " with large snapshots", snapshots: true, entryBytes: 30_000, chunkBytes: 200_000 },
];

/** Tests that perform random saves, crashes and restarts, and compare the store with an in-memory model. */
export const randomCases: readonly CaseBody[] = MIXTURES.flatMap(({ what, snapshots, entryBytes, chunkBytes }) =>
  SEEDS.map((seed) => ({
    name: `contains what random saves${what} have written, seed ${seed}`,
    async body(fixture) {
      const random = seededRandom(seed);
      const subject = await begin(fixture);
      let hardState = subject.store.state.hardState;
      for (let step = 0; step < STEPS; step++) {
        if (random() < 0.1) {
          await restart(fixture, subject, random);
          assert.deepEqual(subject.store.state.hardState, hardState, "hardState");
          continue;
        }
        if (random() < 0.1) subject.store.sweep();
        const term = subject.lastTerm + (random() < 0.3 ? below(random, 3) : 0);
        const votes = random() < 0.3;
        if (votes) hardState = { currentTerm: term, votedFor: random() < 0.5 ? "b" : undefined };
        const change = snapshots ? randomSnapshot(subject, random, chunkBytes) : {};
        const truncateFrom = change.resetTo === undefined ? randomCut(subject, random, change) : undefined;
        subject.append(randomData(random, entryBytes), {
          ...change,
          truncateFrom,
          term: Math.max(term, change.resetTo?.term ?? 0),
          hardState: votes ? hardState : undefined,
        });
        checkSomeRead(subject, random);
      }
      subject.check({ fresh: false });
      await crashAndCheck(fixture, subject);
      subject.sweep();
      await crashAndCheck(fixture, subject);
    },
  })),
);

async function restart(fixture: StoreFixture, subject: Subject, random: Random): Promise<void> {
  if (random() < 0.5) return crashAndCheck(fixture, subject);
  await subject.store.close();
  subject.reopened(await fixture.open(EXISTING_STORE));
}

/** Chunks to stage, with or without a snapshot made of the staged chunks, and the accompanying change to the log. */
function randomSnapshot(subject: Subject, random: Random, maxBytes: number): Partial<Omit<Save, "batches">> {
  const data = Array.from({ length: below(random, 4) }, () => dataOf(below(random, 256), below(random, maxBytes)));
  const from = random() < 0.2 ? 0 : subject.staged.length;
  const chunks = subject.numbered(data, from);
  const staged = from === 0 && chunks.length > 0 ? data : [...subject.staged, ...data];
  const covered = subject.info?.index ?? 0;
  const choice = random();
  if (staged.length > 0 && choice < 0.3 && subject.lastIndex > covered) {
    const index = covered + 1 + below(random, subject.lastIndex - covered);
    return { chunks, snapshot: subject.infoOf(staged, index), compactTo: randomEnd(subject, random, index) };
  }
  if (staged.length > 0 && choice < 0.4) {
    const index = covered + 1 + below(random, subject.lastIndex - covered + 10);
    const term = subject.lastTerm + below(random, 2);
    const snapshot = { ...subject.infoOf(staged), index, term, time: 5_000 };
    return { chunks, snapshot, resetTo: snapshot };
  }
  return { chunks, compactTo: choice < 0.6 ? randomEnd(subject, random, covered) : undefined };
}

/** The last entry of a random batch up to `index`. Sometimes undefined. */
function randomEnd(subject: Subject, random: Random, index: number): number | undefined {
  const ends = subject.batches.map(({ lastIndex }) => lastIndex).filter((end) => end <= index);
  return ends[below(random, ends.length + 1)];
}

/** A random entry to truncate from, after the entries that the snapshot includes. Often undefined. */
function randomCut(
  subject: Subject,
  random: Random,
  { snapshot }: Pick<Partial<Save>, "snapshot">,
): number | undefined {
  const least = Math.max(1, snapshot?.index ?? subject.info?.index ?? 0) + 1;
  return random() < 0.3 && subject.lastIndex >= least
    ? least + below(random, subject.lastIndex - least + 1)
    : undefined;
}

/** The data of up to three batches, each with up to six entries. */
function randomData(random: Random, maxBytes: number): Uint8Array[][] {
  return Array.from({ length: below(random, 4) }, () =>
    Array.from({ length: 1 + below(random, 6) }, () => dataOf(below(random, 256), below(random, maxBytes))),
  );
}

/** Reads from a random entry with a random limit, and checks which batches are returned. */
function checkSomeRead(subject: Subject, random: Random): void {
  const { base, lastIndex: end } = subject;
  if (end === base.index) return;
  const from = base.index + 1 + below(random, end - base.index);
  const maxBytes = below(random, 4_000);
  const expected = [];
  let bytes = 0;
  for (const { firstIndex, lastIndex, bytes: encoded } of subject.batches) {
    if (lastIndex < from || (expected.length > 0 && bytes >= maxBytes)) continue;
    expected.push([firstIndex, lastIndex]);
    bytes += encoded.byteLength;
  }
  const read = subject.store.read(from, maxBytes).map(({ firstIndex, lastIndex }) => [firstIndex, lastIndex]);
  assert.deepEqual(read, expected, `reading ${maxBytes} bytes from ${from} on`);
}
