import { Misuse } from "../../../../encoding/values/refusal.ts";
import type { Catalog } from "../../../../services/object/classes/catalog.ts";
import type { ObjectReadOptions } from "../../../../services/object/executor/call-queue.ts";
import { expectThat, Violation } from "../checks/violation.ts";
import { Draw } from "../draw.ts";
import type { AnyCall } from "../object-workload.ts";
import { atTime } from "../workload-clock.ts";
import { App } from "./app.ts";
import { SimChannel } from "./channel.ts";
import type { Shared } from "./shared.ts";
import { drainTasks } from "./workers.ts";

/** How long it takes until a killed app is replaced. */
const DOWN_MS = [1, 500] as const;
/** The range of short call timeouts. */
const IMPATIENT_MS = [0, 300] as const;
/** How many of the latest calls with an idempotency key may be repeated. */
const REPEATABLE = 8;
/** The probability that a caller also retries a task that has failed permanently. */
const RETRIES = 0.1;

/** The apps that share an object, and their callers. Apps are killed and replaced until the world's clients stop. */
export class Apps {
  readonly #shared: Shared;
  /** The latest app in each slot. */
  readonly #apps: App[] = [];
  /** A separate random sequence, so that the workload's use of it affects nothing else. */
  readonly #arguments: Draw;
  readonly #keyed: { readonly call: AnyCall; readonly idempotencyKey: string }[] = [];
  #started = 0;
  #count = 0;

  constructor(shared: Shared) {
    const { scheduler, plan, object } = shared;
    this.#shared = shared;
    this.#arguments = new Draw(scheduler.world.plan.seed, "arguments");
    for (const [place, loaded] of object.copies.slice(0, plan.apps).entries()) {
      this.#start(place, loaded, new SimChannel(scheduler, plan.late));
    }
  }

  /**
   * Checks in a healed cluster that all calls settle and tasks end, and that each app then answers a new one and has the stored state.
   * @returns a time by which all timers that were due have run.
   * @throws Violation
   */
  async finish(timeoutMs: number): Promise<number> {
    const { scheduler, ledger, object } = this.#shared;
    const { queue } = scheduler.world;
    await scheduler.run(queue.now + timeoutMs, () => this.#apps.every(({ isIdle }) => isIdle));
    for (const { id, isOpen, isIdle } of this.#apps) {
      expectThat(
        isIdle,
        "liveness",
        () => `all peers are healthy, but ${id} ${isOpen ? "has unsettled calls" : "does not open"}`,
      );
    }
    await drainTasks(this.#shared, timeoutMs);
    // The apps must run the due timers without a call to wake them.
    const time = scheduler.wallNow();
    const haveTimersRun = () => ledger.nextDue([...object.catalog.keys()]) > time;
    if (!haveTimersRun()) await scheduler.run(queue.now + timeoutMs, haveTimersRun);
    expectThat(haveTimersRun(), "liveness", () => "all peers are healthy, but a timer that is due does not run");
    for (const app of this.#apps) {
      // A clock jump may have expired the app's session, which the first call discovers.
      const isAnswered = (await this.#answers(app, timeoutMs)) || (app.isIdle && (await this.#answers(app, timeoutMs)));
      expectThat(isAnswered, "liveness", () => `all peers are healthy, but ${app.id} does not answer a call`);
      app.compare();
    }
    for (const app of this.#apps) app.kill();
    return time;
  }

  async #answers(app: App, timeoutMs: number): Promise<boolean> {
    const { scheduler } = this.#shared;
    let isAnswered: boolean | undefined;
    this.#call(app, { timeoutMs }, (answered) => {
      isAnswered = answered;
    });
    await scheduler.run(scheduler.world.queue.now + timeoutMs, () => isAnswered !== undefined);
    return isAnswered === true;
  }

  #start(place: number, loaded: Catalog, channel: SimChannel): void {
    const { scheduler, plan } = this.#shared;
    const { world, draw } = scheduler;
    const replace = () => {
      world.note(`app ${app.id} is killed`);
      app.kill();
      // A sole owner dies together with its peers, so none of its commands can overtake the next owner's. Here the
      // peers survive, so reusing the session provides that ordering.
      if (!plan.isAlone) channel.close();
      const next = plan.isAlone ? channel : new SimChannel(scheduler, plan.late);
      scheduler.after(draw.skewed(DOWN_MS), () => this.#start(place, loaded, next));
    };
    const killAfter = (ms: number) =>
      scheduler.after(ms, () => {
        if (!app.isDead && !world.clients.isStopped) replace();
      });
    const onCommand = () => {
      if (draw.chance(plan.killOnCommand)) killAfter(draw.skewed([0, 20]));
    };
    const onCrash = () => killAfter(0);
    const app = new App(this.#shared, { id: `a${++this.#started}`, catalog: loaded, channel, onCommand, onCrash });
    this.#apps[place] = app;
    if (plan.lifeMs !== undefined) killAfter(draw.between([0, 2 * plan.lifeMs]));
    void app.open().then((isOpen) => {
      if (isOpen) for (let caller = 0; caller < plan.callers; caller++) this.#callLater(app);
      else replace();
    });
  }

  /** One caller: it waits, makes a call, and repeats when the call has settled. */
  #callLater(app: App): void {
    const { scheduler, plan } = this.#shared;
    scheduler.after(scheduler.draw.skewed([0, 4 * plan.gapMs]), () => {
      if (app.isDead || scheduler.world.clients.isStopped) return;
      this.#retrySomeTask(app);
      this.#call(app, this.#drawOptions(), () => this.#callLater(app));
    });
  }

  #retrySomeTask(app: App): void {
    const { scheduler, ledger } = this.#shared;
    const { draw } = scheduler;
    const failed = ledger.tasks.all.filter(({ due }) => due === null);
    const [task] = failed.length > 0 && draw.chance(RETRIES) ? draw.shuffled(failed) : [];
    if (task !== undefined) app.retryTask(task.object, task.key);
  }

  #drawOptions(): ObjectReadOptions {
    const { scheduler, plan } = this.#shared;
    const { draw } = scheduler;
    const options: ObjectReadOptions = draw.chance(plan.local) ? { consistency: "local" } : {};
    if (!draw.chance(plan.impatient)) return options;
    const timeoutMs = draw.skewed(IMPATIENT_MS);
    if (draw.chance(0.5)) return { ...options, timeoutMs };
    const controller = new AbortController();
    scheduler.after(timeoutMs, () => {
      scheduler.wake();
      controller.abort();
    });
    return { ...options, signal: controller.signal };
  }

  #drawCall(): { readonly call: AnyCall; readonly idempotencyKey?: string } {
    const { object, plan, scheduler } = this.#shared;
    const draw = this.#arguments;
    // A model does not know that a repeated call has no effect.
    const isKeyed = object.workload.model === undefined && draw.chance(plan.keyed);
    const [repeated] = isKeyed && draw.chance(0.5) ? draw.shuffled(this.#keyed.slice(-REPEATABLE)) : [];
    if (repeated !== undefined) return repeated;
    const method = draw.pick(object.methods);
    const count = ++this.#count;
    const args = atTime(scheduler.wallNow(), () => object.workload.calls[method]?.(draw.random, count));
    const call = { method, args: args ?? [] };
    if (!isKeyed) return { call };
    const keyed = { call, idempotencyKey: String(this.#count) };
    this.#keyed.push(keyed);
    return keyed;
  }

  #call(app: App, options: ObjectReadOptions, onEnd: (isAnswered: boolean) => void): void {
    const { scheduler } = this.#shared;
    const { call, idempotencyKey } = this.#drawCall();
    app.call(call, { ...options, idempotencyKey }).then(
      onEnd,
      // Arguments that cannot be copied are a misuse.
      (error: unknown) =>
        scheduler.report(error instanceof Misuse ? new Violation("the machine's own check", error.message) : error),
    );
  }
}
