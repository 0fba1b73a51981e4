import { emit, schedule, unschedule } from "flotilla";

/** A job as a worker gets it. `attempt` proves that the worker still holds it. */
export type Job = { readonly id: number; readonly task: string; readonly attempt: number };

/** Jobs that are each done by one worker at a time. If its lease expires first, another worker gets the job. */
export default class JobQueue {
  ready = new Map<number, Job>();
  leased = new Map<number, Job>();
  lastId = 0;

  add(task: string, delayMs = 0): number {
    const job = { id: ++this.lastId, task, attempt: 0 };
    if (delayMs > 0) schedule(this, "offer", { in: delayMs }, job);
    else this.offer(job);
    return job.id;
  }

  offer(job: Job): void {
    this.leased.delete(job.id);
    this.ready.set(job.id, { ...job, attempt: job.attempt + 1 });
    emit({ ready: job.id }); // workers subscribe instead of polling
  }

  /** Leases the first job that is ready. */
  take(leaseMs: number): Job | undefined {
    const [job] = this.ready.values();
    if (job === undefined) return undefined;
    this.ready.delete(job.id);
    this.leased.set(job.id, job);
    schedule(this, "offer", { in: leaseMs, key: `lease ${job.id}` }, job);
    return job;
  }

  /** Completes a job. Returns false if the lease has expired. */
  finish({ id, attempt }: Job): boolean {
    if (this.leased.get(id)?.attempt !== attempt) return false;
    unschedule(this, `lease ${id}`);
    return this.leased.delete(id);
  }
}
