import { invariant } from "../../base/errors/errors.ts";
import { fitted } from "../../base/system/memory-limit.ts";
import { areSameWrites, byKey, type FrozenTable, type MachineReads, type RecordWrite } from "../tables/records.ts";
import { MachineChanges } from "./machine-changes.ts";
import { type Progress, planRun, planRunRemoval, RUNS, readRuns, type Span, type StoredRun } from "./runs.ts";

/** The cost of a change on top of its key and value. Costs estimate the duration of a commit, and are given in bytes. */
const CHANGE_COST = 128;
/** The cost of checking, copying and writing a leaf. */
const LEAF_COST = 3 << 10;
/** How many runs one commit removes. It adds one at most. */
const MAX_REMOVALS = 3;

export interface BufferLimits {
  /** A commit with up to this many sparse leaves buffers nothing. */
  readonly directLeaves: number;
  /** What each commit may spend on merging, however little it adds. */
  readonly minMergeCost: number;
  /** The cost of all runs at which merging keeps up even if each change has a leaf to itself. */
  readonly maxCost: number;
}

const LIMITS: BufferLimits = { directLeaves: 64, minMergeCost: 16 * LEAF_COST, maxCost: fitted(32 << 20) };

/** The table `machine` as LMDB has it. */
export interface Tree extends MachineReads {
  /** The first key of the leaf after the one in which `key` belongs; undefined if that one is the last. */
  leafEnd(key: string): string | undefined;
}

/** What the buffer remembers of a stored run. */
interface RetainedRun extends Progress, Pick<StoredRun, "number" | "pieces"> {
  readonly cost: number;
}

/** The changes of one commit that fall into one leaf. */
interface Group {
  readonly span: Span;
  readonly writes: RecordWrite[];
  cost: number;
}

/** How a commit's changes are written. */
interface Plan {
  readonly changes: readonly RecordWrite[];
  readonly writes: readonly RecordWrite[];
  /** Updates the buffer, once they are. */
  readonly finish: () => void;
}

/**
 * Holds back scattered changes of the table `machine`, so that each leaf of LMDB's tree is rewritten once for several of
 * them. A write-back must be short, so it has few changes, and in a large state each would cost a leaf of its own.
 *
 * A commit writes the changes of a leaf to the tree if they are worth that leaf. It appends the others to the table as a
 * run (runs.ts), and keeps them in memory. It also moves a cursor over the buffered keys, and merges those that the cursor
 * passes. The more runs there are, the further the cursor moves.
 *
 * Measured gain: 1.9 times the rate of random puts to a durable map of 500,000 keys, with 64 outstanding.
 *
 * Invariants:
 * - The table's content is the tree's, overlaid with the buffer. The buffer is the result of replaying the runs.
 * - Runs are removed oldest first, once the cursor has made a full lap since they were written.
 * - The cost of a commit is proportional to that of its changes, by a factor that varies slowly. So a peer can size its
 *   write-backs by the duration of the last one.
 */
export class ChangeBuffer {
  /** Reads the tree with the buffered changes. */
  readonly reads: MachineReads;
  readonly #tree: Tree;
  readonly #limits: BufferLimits;
  readonly #changes = new MachineChanges();
  readonly #runs: RetainedRun[] = [];
  #prepared: Plan | undefined;

  /** Reads the stored runs. @throws RaftError `ERR_STORAGE_CORRUPT` */
  constructor(tree: Tree, limits = LIMITS) {
    this.#tree = tree;
    this.#limits = limits;
    this.reads = this.#changes.over(tree);
    for (const run of readRuns(tree)) this.#replay(run);
  }

  /** The table as it is now. @param tree a view of the tree as it is now. */
  freezeOver(tree: Pick<FrozenTable, "page">): Required<Pick<FrozenTable, "page" | "uncounted">> {
    const pieces = this.#runs.reduce((sum, run) => sum + run.pieces, 0);
    return this.#changes.freezeOver({ page: (range) => tree.page(range), uncounted: () => -pieces });
  }

  /** See `Records.prepare`. @returns what the commit will write in place of these changes. */
  prepare(changes: readonly RecordWrite[]): readonly RecordWrite[] {
    this.#prepared = this.#plan(changes);
    return this.#prepared.writes;
  }

  /** Commits writes to any tables. If `write` throws, the buffer is unchanged. */
  commit(writes: readonly RecordWrite[], write: (planned: readonly RecordWrite[]) => void): void {
    const changes = writes.filter(({ table }) => table === "machine");
    if (changes.length === 0) {
      write(writes);
      return;
    }
    const prepared = this.#prepared;
    const plan = prepared !== undefined && areSameWrites(prepared.changes, changes) ? prepared : this.#plan(changes);
    this.#prepared = undefined;
    write(writes.filter(({ table }) => table !== "machine").concat(plan.writes));
    plan.finish();
  }

  #plan(changes: readonly RecordWrite[]): Plan {
    const hasRuns = this.#runs.length > 0;
    const { directLeaves } = this.#limits;
    const groups = hasRuns || changes.length > directLeaves ? this.#groupsOf(changes.toSorted(byKey)) : [];
    const sparse = groups.filter(({ cost }) => cost < LEAF_COST);
    const deferred = new Set(sparse.length > directLeaves ? sparse : []);
    if (deferred.size === 0 && !hasRuns) return { changes, writes: changes, finish: () => {} };
    return { changes, ...this.#planWithRun(groups, deferred) };
  }

  #planWithRun(groups: readonly Group[], deferred: ReadonlySet<Group>): Omit<Plan, "changes"> {
    const planned: RecordWrite[] = [];
    const held = [...deferred].flatMap(({ writes }) => writes);
    const { span, progress } = this.#advance([...deferred].reduce((sum, { cost }) => sum + cost, 0));
    const direct = groups.filter((group) => !deferred.has(group));
    const merged = union([span, ...direct.map((group) => group.span)]);
    for (const [from, to] of merged) {
      this.#changes.visit(from, (key, value) => key < to && planned.push({ table: "machine", key, value }) > 0);
    }
    for (const { writes } of direct) for (const change of writes) planned.push(change);
    const removed = this.#runs.slice(0, MAX_REMOVALS).filter((run) => hasLapped(progress, run));
    invariant(
      removed.every((run, at) => run === this.#runs[at]),
      () => `run ${removed.at(-1)?.number} would be removed before an older one`,
    );
    for (const run of removed) planRunRemoval(planned, run);
    const number = (this.#runs.at(-1)?.number ?? 0) + 1;
    const [keys, values] = [held.map(({ key }) => String(key)), held.map(({ value }) => value)];
    // A run without changes only supersedes parts of earlier ones.
    const isNeeded = held.length > 0 || removed.length < this.#runs.length;
    invariant(
      isNeeded || (span[0] === "" && span[1] === RUNS),
      () => `the last run would be removed when only ${JSON.stringify(span)} is merged`,
    );
    const run = isNeeded ? planRun(planned, { number, ...progress, merged, keys, values }) : undefined;
    const finish = () => {
      this.#runs.splice(0, removed.length);
      if (run === undefined) this.#changes.drop("", RUNS);
      else this.#replay(run);
    };
    return { writes: planned, finish };
  }

  /** @param changes in the order of their keys. */
  #groupsOf(changes: readonly RecordWrite[]): Group[] {
    const groups: Group[] = [];
    let group: Group | undefined;
    for (const change of changes) {
      const key = String(change.key);
      if (group === undefined || key >= group.span[1]) {
        invariant(key < RUNS, () => `the key ${JSON.stringify(key)} is on neither side of the state`);
        group = { span: [key, this.#leafEnd(key)], writes: [], cost: 0 };
        groups.push(group);
      }
      group.writes.push(change);
      group.cost += costOf(key, change.value);
    }
    return groups;
  }

  /** Chooses the span that the cursor passes in a commit which buffers changes of this cost. */
  #advance(addedCost: number): { span: Span; progress: Progress } {
    const { lap, cursor } = this.#runs.at(-1) ?? { lap: 0, cursor: "" };
    const { minMergeCost, maxCost } = this.#limits;
    const fill = this.#runs.reduce((sum, { cost }) => sum + cost, 0) / maxCost;
    let budget = minMergeCost + addedCost * mergeFactor(fill);
    let leafEnd = "";
    let end = RUNS;
    this.#changes.visit(cursor, (key, value) => {
      if (budget <= 0) {
        end = key;
        return false;
      }
      if (key >= leafEnd) [leafEnd, budget] = [this.#leafEnd(key), budget - LEAF_COST];
      budget -= costOf(key, value);
      return true;
    });
    return { span: [cursor, end], progress: end === RUNS ? { lap: lap + 1, cursor: "" } : { lap, cursor: end } };
  }

  #leafEnd(key: string): string {
    const end = this.#tree.leafEnd(key);
    if (end === undefined || end >= RUNS) return RUNS;
    // A damaged separator must not yield an empty span. The commit's check reports it.
    return end > key ? end : `${key}\0`;
  }

  #replay({ number, lap, cursor, merged, keys, values, pieces }: StoredRun): void {
    const last = this.#runs.at(-1)?.number;
    invariant(last === undefined || number === last + 1, () => `run ${number} is replayed after run ${last}`);
    for (const [from, to] of merged) this.#changes.drop(from, to);
    let cost = 0;
    for (const [at, key] of keys.entries()) {
      this.#changes.set(key, values[at]);
      cost += costOf(key, values[at]);
    }
    this.#runs.push({ number, lap, cursor, pieces, cost });
  }
}

function costOf(key: string, value: Uint8Array | undefined): number {
  return CHANGE_COST + key.length + (value?.length ?? 0);
}

/**
 * How much a commit spends on merging, as a multiple of the cost of the changes that it buffers. The buffer stops growing
 * once the cursor merges as many changes as are added. With `n` changes of cost `c` in each leaf, that takes a factor of
 * `1 + LEAF_COST / (n * c)`: always more than 1, and about 17 if changes of 64 bytes each have a leaf to themselves.
 *
 * So the factor goes from 1.25 in an empty buffer to 17.25 in a full one, and keeps rising beyond. The fourth power keeps
 * it low meanwhile, 2.25 at half, so that changes gather in their leaves. The exact curve affects only the speed.
 * @param fill the cost of all runs, as a fraction of `maxCost`.
 */
function mergeFactor(fill: number): number {
  return 1.25 + 16 * fill ** 4;
}

function hasLapped(now: Progress, then: Progress): boolean {
  return now.lap > then.lap + 1 || (now.lap > then.lap && now.cursor >= then.cursor);
}

/** The same keys as disjoint spans, in order. */
function union(spans: Span[]): Span[] {
  const joined: [from: string, to: string][] = [];
  for (const [from, to] of spans.sort(([one], [other]) => (one < other ? -1 : Number(one !== other)))) {
    const last = joined.at(-1);
    if (last === undefined || from > last[1]) joined.push([from, to]);
    else if (to > last[1]) last[1] = to;
  }
  return joined;
}
