import { setImmediate } from "node:timers/promises";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { NO_CLASSES } from "../../../../src/encoding/values/classes.ts";
import { deserialize } from "../../../../src/encoding/values/copy.ts";
import {
  deleteObject,
  emit,
  objectOf,
  schedule,
  unschedule,
} from "../../../../src/services/object/methods/in-methods.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { type Action, type Call, type History, IDS, type Id, type Side } from "./history.ts";
import { CANNOT_LOAD, Oracle } from "./oracle.ts";
import { type Cell, cellClass, Planned, RELEASES, type Runtime } from "./releases.ts";
import { bump, print, reachable } from "./values.ts";

// Plays a history on two executors and on the oracle, and compares all that the app can observe.

/** Timers that are still due after this many calls count as stuck. */
const MAX_POLLS = 2_000;

class Difference extends Error {}

/** @returns the first difference from the oracle; undefined if there is none. */
export async function play(history: History): Promise<string | undefined> {
  const player = new Player();
  let stage = "start";
  try {
    await player.start();
    for (const [at, action] of history.entries()) {
      stage = `action ${at + 1}`;
      await player.perform(action);
      await player.compareStore();
    }
    stage = "end";
    await player.compareObjects();
    return undefined;
  } catch (error) {
    return `${stage}: ${error instanceof Difference ? error.message : (error as Error).stack}`;
  } finally {
    await player.stop();
  }
}

/** The objects belong to two classes with the same code, since the store keeps the timers of each class apart. */
function classOf(id: Id): "Left" | "Right" {
  return id < "c" ? "Left" : "Right";
}

async function startExecutor(cluster: MemoryCluster, release: number, options: object) {
  const stub = (id: Id): Cell => objectOf(classes[classOf(id)], id) as Cell;
  const target = (self: Cell, id: Id) => (id === self.id ? self : stub(id));
  const runtime: Runtime = {
    now: () => cluster.time,
    emit,
    call: (id, method, steps) => stub(id)[method](steps),
    schedule: (self, id, when, label, steps) => void schedule<Cell, "run">(target(self, id), "run", when, label, steps),
    unschedule: (self, id, key) => unschedule(target(self, id), key),
    delete: (self, id) => deleteObject(target(self, id)),
  };
  const classes = { Left: cellClass(release, runtime), Right: cellClass(release, runtime) };
  const timers = { areHeld: true };
  const app = await cluster.openMany(classes, { ...options, holdsTimers: () => timers.areHeld });
  return { app, release, timers };
}

type Executor = Awaited<ReturnType<typeof startExecutor>>;

class Player {
  readonly #cluster = new MemoryCluster();
  readonly #executors: Executor[] = [];
  readonly #events: unknown[] = [];
  readonly #oracle = new Oracle(
    () => this.#cluster.time,
    (index) => this.#readEvents()[index],
  );

  async start(): Promise<void> {
    this.#cluster.time = 1_000_000;
    for (const side of [0, 1]) this.#executors[side] = await startExecutor(this.#cluster, 0, {});
  }

  async stop(): Promise<void> {
    this.#cluster.fault = undefined;
    await Promise.all(this.#executors.map(({ app }) => app.stop()));
  }

  async perform(action: Action): Promise<void> {
    if (action.do === "wait") {
      this.#cluster.time += action.ms;
      return;
    }
    const [executor, other] = [this.#on(action.on), this.#on(action.on === 0 ? 1 : 0)];
    if (action.do === "restart") {
      await executor.app.stop();
      this.#executors[action.on] = await startExecutor(this.#cluster, action.release, action);
      return;
    }
    const isRace = action.do === "timers" && action.race && other.release === executor.release;
    let rival: Promise<void> | undefined;
    if (!isRace) {
      this.#cluster.fault = async (apply) => {
        // The calls that have settled already reach the oracle first.
        rival = setImmediate().then(() => this.#callTogether(other, action.rival));
        await rival.catch(() => {});
        return apply();
      };
    }
    try {
      if (action.do === "calls") await this.#callTogether(executor, action.calls);
      else await this.#runTimers(isRace ? [executor, other] : [executor]);
    } finally {
      this.#cluster.fault = undefined;
      await rival;
    }
    if (action.do === "timers") this.#oracle.runTimers(executor.release);
  }

  /** Compares what can be read without loading an object. */
  async compareStore(): Promise<void> {
    const { events, objects, timers } = this.#oracle;
    const { app } = this.#on(0);
    compare("the events", this.#readEvents().join(", "), events.join(", "));
    const ids = [...(await app.Left.list()).ids, ...(await app.Right.list()).ids];
    compare("the stored ids", ids.join(), IDS.filter((id) => objects.has(id)).join());
    const list = (all: { id: Id; label: unknown; due: number; failures: number }[]) =>
      all.map(({ id, label, due, failures }) => `${label} of ${id} at ${due} after ${failures} failures`).sort();
    compare("the timers", list(await this.#listTimers()).join(", "), list(timers).join(", "));
  }

  /** Compares the objects as the two executors have them, and as a fresh one of each release loads them. */
  async compareObjects(): Promise<void> {
    const shows = IDS.map((id): Call => ({ do: "show", id }));
    const byRelease = this.#executors.toSorted((one, other) => one.release - other.release);
    for (const executor of byRelease) await this.#callTogether(executor, shows);
    for (const release of RELEASES.keys()) {
      const fresh = await startExecutor(this.#cluster, release, {});
      this.#executors.push(fresh);
      await this.#callTogether(fresh, shows);
    }
    await this.compareStore();
  }

  #on(side: Side): Executor {
    return this.#executors[side] as Executor;
  }

  /** The oracle runs each call once it has settled, so those of a rival come before the ones that they overtake. */
  async #callTogether(executor: Executor, calls: readonly Call[]): Promise<void> {
    const outcomes = calls.map((call) => send(executor, call).then(String, describeError));
    for (const [at, call] of calls.entries()) {
      const actual = (await outcomes[at]) as string;
      const name = `${call.do} ${call.do === "run" ? call.label : call.id} in release ${executor.release}`;
      compare(name, actual, this.#oracle.call(executor.release, call));
    }
    this.#oracle.followMigrations(executor.release);
  }

  async #runTimers(executors: readonly Executor[]): Promise<void> {
    // A call makes an executor look for timers, and is answered after the batch that is running.
    const poll = () => Promise.all(executors.map(({ app }) => app.Left.exists("a")));
    for (const { timers } of executors) timers.areHeld = false;
    for (let polls = 0; (await this.#listTimers()).some(({ due }) => due <= this.#cluster.time); polls++) {
      if (polls === MAX_POLLS) throw new Difference("timers stay due");
      await poll();
    }
    for (const { timers } of executors) timers.areHeld = true;
    await poll();
  }

  async #listTimers() {
    const { app } = this.#on(0);
    const lists = IDS.map(async (id) => {
      const found = [];
      for await (const { args, due, failures } of app[classOf(id)].timers(id)) {
        found.push({ id, label: args[0], due: due?.getTime() ?? Number.POSITIVE_INFINITY, failures });
      }
      return found;
    });
    return (await Promise.all(lists)).flat();
  }

  #readEvents(): readonly unknown[] {
    for (;;) {
      const { events } = this.#cluster.events(this.#events.length);
      if (events.length === 0) return this.#events;
      for (const text of events) this.#events.push(deserialize(text, NO_CLASSES));
    }
  }
}

function send({ app }: Executor, call: Call): Promise<unknown> {
  const objects = app[classOf(call.id)];
  if (call.do === "run") return objects.get(call.id).run(call.label, call.steps);
  return call.do === "show" ? objects.get(call.id).show() : objects[call.do](call.id);
}

/** Also changes all that a planned error carries, which must not affect any object. */
function describeError(error: unknown): string {
  if (error instanceof RaftError && error.code === CANNOT_LOAD) return CANNOT_LOAD;
  if (!(error instanceof Planned)) return String(error);
  const outcome = `threw ${print(error.carried)}`;
  for (const value of reachable(error.carried)) bump(value);
  return outcome;
}

/** @throws Difference with the surroundings of the first character that differs. */
function compare(what: string, actual: string, expected: string): void {
  if (actual === expected) return;
  let at = 0;
  while (actual[at] === expected[at]) at++;
  const excerpt = (text: string) => `${at > 80 ? "…" : ""}${text.slice(Math.max(0, at - 80), at + 160)}`;
  throw new Difference(`${what}\n  actual:   ${excerpt(actual)}\n  expected: ${excerpt(expected)}`);
}
