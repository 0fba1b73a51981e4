import { queueIn } from "../../../../services/object/common/object-names.ts";
import { expectThat } from "../checks/violation.ts";
import type { Shared } from "./shared.ts";
import { SimWorker, type WorkerProcess } from "./sim-worker.ts";

/** At the end of a run, tasks that become due within this many milliseconds are awaited. */
const SOON_MS = 10_000;

/** The workers of one app. They freeze, or stop and are replaced, until the world's clients stop. */
export class Workers {
  readonly #shared: Shared;
  readonly #process: WorkerProcess;
  readonly #running = new Set<SimWorker>();
  #started = 0;

  constructor(shared: Shared, process: WorkerProcess) {
    this.#shared = shared;
    this.#process = process;
    for (const queue of Object.keys(shared.object.workload.queues ?? {})) {
      for (let count = 0; count < shared.taskPlan.workers; count++) this.#start(queue);
    }
  }

  kill(): void {
    for (const worker of this.#running) worker.kill();
    this.#running.clear();
  }

  #start(queue: string): void {
    const worker = new SimWorker(this.#shared, this.#process, queue, `${this.#process.id}w${++this.#started}`);
    this.#running.add(worker);
    this.#disturbLater(worker, queue);
  }

  #disturbLater(worker: SimWorker, queue: string): void {
    const { scheduler, taskPlan: plan } = this.#shared;
    const { world, draw } = scheduler;
    scheduler.after(draw.between([0, 2 * plan.calmMs]), () => {
      if (!this.#running.has(worker) || world.clients.isStopped) return;
      if (worker.isAwake && draw.chance(plan.stops)) {
        world.note(`worker ${worker.name} stops`);
        void worker.stop().then(() => this.#running.delete(worker) && this.#start(queue));
        return;
      }
      const ms = Math.ceil(draw.between([0, 3 * plan.settings.leaseMs]));
      world.note(`worker ${worker.name} freezes for ${ms} ms`);
      worker.freeze(ms);
      this.#disturbLater(worker, queue);
    });
  }
}

/**
 * Checks in a healed cluster that all existing tasks terminate. Tasks are exempt if they have no handler, are not due
 * soon, or wait for a task that is not.
 * @throws Violation
 */
export async function drainTasks({ scheduler, ledger, object }: Shared, timeoutMs: number): Promise<void> {
  const model = ledger.tasks;
  const awaited = model.all.filter((task) => object.workload.queues?.[queueIn(task.object)] !== undefined);
  const findPending = () =>
    awaited.find((task) => {
      if (model.get(task.key) === undefined || task.due === null) return false;
      return task.due <= scheduler.wallNow() + SOON_MS && model.blockerOf(task) === undefined;
    });
  if (findPending() === undefined) return;
  await scheduler.run(scheduler.world.queue.now + timeoutMs, () => findPending() === undefined);
  const pending = findPending();
  expectThat(
    pending === undefined,
    "liveness",
    () => `all peers are healthy, but the task ${pending?.key} does not end`,
  );
}
