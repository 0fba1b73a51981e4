import { type Random, seededRandom } from "../../../../src/base/random.ts";
import {
  type Action,
  type Call,
  type History,
  IDS,
  type Id,
  type Place,
  type Step,
  type Value,
  type When,
} from "./history.ts";
import { RELEASES } from "./releases.ts";
import type { Kind } from "./values.ts";

/** A history uses only some of these, so that the combinations of a few are frequent. */
export const FEATURES = [
  "conflicts",
  "deploys",
  "migrations",
  "deletions",
  "evictions",
  "throws",
  "errorsWithState",
  "innerCalls",
  "lookalikes",
  "locks",
  "constants",
  "thisAsValue",
  "largeObjects",
  "timers",
  "intervals",
  "pastTimes",
] as const;

export type Feature = (typeof FEATURES)[number];

const ACTIONS = 24;
const MAX_DEPTH = 3;
const KEYS = ["k0", "k1", "k2"];

/** @param features default: about two thirds of them, chosen by the seed. */
export function generate(seed: number, features?: readonly Feature[]): History {
  const random = seededRandom(seed);
  const generator = new Generator(random, features ?? FEATURES.filter(() => random() < 0.7));
  return Array.from({ length: ACTIONS }, () => generator.actions()).flat();
}

/** How often something is chosen, how to make it, and the features that it needs. */
type Choice<Item> = readonly [weight: number, make: () => Item, ...needs: Feature[]];

class Generator {
  readonly #random: Random;
  readonly #features: readonly Feature[];
  /** The ids and fields in use. With few of them, steps meet more often. */
  readonly #ids: readonly Id[];
  readonly #fields: readonly string[];
  #latestRelease = 0;
  #labels = 0;

  constructor(random: Random, features: readonly Feature[]) {
    this.#random = random;
    this.#features = features;
    this.#ids = IDS.slice(this.#below(3));
    const fields = new Set(RELEASES.flatMap((release) => release.fields));
    const share = this.#pick([0.3, 0.6, 1]);
    this.#fields = ["spare", "bulk", "added", ...[...fields].filter(() => random() < share)];
  }

  actions(): Action[] {
    const on = this.#pick([0, 1] as const);
    const rival = () => (this.#has("conflicts") && this.#below(2) === 0 ? this.#calls() : []);
    const wait = (): Action => ({ do: "wait", ms: this.#pick([0, 500, 1_000, 1_000, 2_000, 3_250, 9_000]) });
    const restart = (release: number): Action => {
      const cacheBytes = this.#has("evictions") ? this.#pick([0, 20_000, 100_000]) : 1 << 30;
      return { do: "restart", on, release, cacheBytes, commandBytes: this.#pick([16 << 10, 1 << 20]) };
    };
    const deploy = () => {
      const last = this.#has("migrations") ? RELEASES.length - 1 : 1;
      this.#latestRelease = Math.min(last, this.#latestRelease + this.#pick([1, 1, 2]));
      return restart(this.#latestRelease);
    };
    return this.#choose<Action[]>(
      [12, () => [{ do: "calls", on, calls: this.#calls(), rival: rival() }]],
      [
        4,
        () => [wait(), { do: "timers", on, race: this.#has("conflicts") && this.#below(4) === 0, rival: rival() }],
        "timers",
      ],
      [1, () => [wait()], "timers"],
      [2, () => [restart(Math.max(0, this.#latestRelease - this.#pick([0, 0, 0, 1])))]],
      [2, () => [deploy()], "deploys"],
    );
  }

  #calls(): Call[] {
    return Array.from({ length: this.#pick([1, 1, 2, 3, 6]) }, () => {
      const id = this.#pick(this.#ids);
      const run = (): Call => ({ do: "run", id, label: `call ${++this.#labels}`, steps: this.#steps(id, 0) });
      return this.#choose<Call[]>(
        [14, () => [run()]],
        [3, () => [{ do: "show", id }]],
        [0.5, () => [{ do: "exists", id }]],
        [0.5, () => [{ do: "delete", id }], "deletions"],
        [1, () => [run(), { do: "delete", id }, run()], "deletions"],
      );
    }).flat();
  }

  #steps(self: Id, depth: number): Step[] {
    const steps = Array.from({ length: 1 + this.#below(4) }, () => this.#step(self, depth));
    const [field, at] = [this.#pick(this.#fields), this.#place()];
    const share = (): Step[] => [
      { do: "assign", field, value: this.#value() },
      { do: "put", at, key: this.#key(), value: { at: field } },
    ];
    const ending = this.#choose<Step[]>(
      [12, () => []],
      [4, share],
      [1, () => [{ do: "throw" }], "throws"],
      [2, () => [{ do: "bump", at }, { do: "bump", at: field }, { do: "throw" }], "throws"],
      [
        2,
        () => [
          { do: "bump", at },
          { do: "throw", at },
        ],
        "throws",
        "errorsWithState",
      ],
    );
    return [...steps, ...ending];
  }

  #step(self: Id, depth: number): Step {
    const [at, field, other] = [this.#place(), this.#pick(this.#fields), this.#pick(this.#ids)];
    const id = this.#pick([self, other]);
    const nesting = depth < MAX_DEPTH ? 1 / (1 + depth) : 0;
    const call = (): Step => {
      const handling = this.#pick([{}, { catch: "ignore" }, { catch: "store" }, { catch: "store" }] as const);
      return { do: "call", id: other, ...handling, steps: this.#steps(other, depth + 1) };
    };
    const timer = (): Step => {
      const label = `timer ${++this.#labels}`;
      return { do: "schedule", id, when: this.#when(), label, steps: this.#steps(id, depth + 1) };
    };
    return this.#choose<Step>(
      [8, () => ({ do: "bump", at })],
      [8, () => ({ do: "put", at, key: this.#key(), value: this.#value() })],
      [6, () => ({ do: "assign", field, value: this.#value() })],
      [3, () => ({ do: "remove", at, index: this.#below(4) })],
      [0.5, () => ({ do: "drop", field })],
      [2, () => ({ do: "look", at })],
      [1, () => ({ do: "emit" })],
      [1.5, () => ({ do: this.#pick(["freeze", "seal"] as const), at }), "locks"],
      [2, () => ({ do: this.#pick(["grow", "shrink"] as const) }), "largeObjects"],
      [0.5, () => ({ do: "breakMigration" }), "deploys", "migrations"],
      [1, () => ({ do: "delete", id }), "deletions"],
      [12 * nesting, call, "innerCalls"],
      [1, () => ({ do: "show", id: other }), "innerCalls"],
      [7 * nesting, timer, "timers"],
      [2, () => ({ do: "unschedule", id, key: this.#pick(KEYS) }), "timers"],
    );
  }

  /** Times are multiples of 500 ms, so that many timers are due together. */
  #when(): When {
    const key = this.#pick(KEYS);
    const start = this.#choose<When>(
      [3, () => ({ in: this.#pick([0, 500, 1_000, 2_000, 5_000]) })],
      [1, () => ({ at: this.#pick([0, 1_000, 3_000]) })],
      [1, () => ({ at: this.#pick([-500, -2_000, -7_250]) }), "pastTimes"],
    );
    const interval = { every: this.#pick([500, 1_000, 1_500, 4_000]), skipMissed: this.#below(3) === 0, key };
    return this.#choose<When>(
      [1, () => start],
      [2, () => ({ ...start, key })],
      [1, () => interval, "intervals"],
      [1.5, () => ({ ...start, ...interval }), "intervals"],
    );
  }

  #place(): Place {
    return [this.#pick(this.#fields), ...Array.from({ length: this.#below(3) }, () => this.#below(4))].join(".");
  }

  #key(): Value {
    return this.#choose<Value>(
      [4, () => "number"],
      [1, () => "record"],
      [1, () => ({ at: this.#place() })],
      [2, () => "this", "thisAsValue"],
    );
  }

  #value(): Value {
    return this.#choose<Value>(
      [8, () => this.#pick<Kind>(["number", "record", "record", "list", "map", "set", "date", "bytes", "money"])],
      [6, () => ({ at: this.#place() })],
      [3, () => "lookalike", "lookalikes"],
      [3, () => this.#pick<Kind>(["sealed", "frozen"]), "locks"],
      [3, () => "constant", "constants"],
      [1, () => "this", "thisAsValue"],
    );
  }

  #choose<Item>(...choices: Choice<Item>[]): Item {
    const possible = choices.filter(([, , ...needs]) => needs.every((feature) => this.#has(feature)));
    let rest = this.#random() * possible.reduce((sum, [weight]) => sum + weight, 0);
    for (const [weight, make] of possible) {
      if (rest < weight) return make();
      rest -= weight;
    }
    return (possible[0] as Choice<Item>)[1]();
  }

  #has(feature: Feature): boolean {
    return this.#features.includes(feature);
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#below(items.length)] as Item;
  }

  #below(limit: number): number {
    return Math.floor(this.#random() * limit);
  }
}
