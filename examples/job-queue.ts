import { emit } from "flotilla";

/** A job as a worker gets it. `lease` proves that the worker still holds it. */
export type Job = { readonly id: number; readonly task: string; readonly lease: number };

/** Jobs that are each done once, by a worker that holds a lease. If the lease expires first, another worker gets the job. */
export default class JobQueue {
  jobs = new Map<number, { task: string; lease: number; until: number }>();
  lastId = 0;

  add(task: string): number {
    const id = ++this.lastId;
    this.jobs.set(id, { task, lease: 0, until: 0 });
    emit({ added: id }); // workers read events instead of polling
    return id;
  }

  /** Takes the first job that is not leased. */
  take(leaseMs: number): Job | undefined {
    for (const [id, job] of this.jobs) {
      if (job.until > Date.now()) continue;
      job.until = Date.now() + leaseMs;
      return { id, task: job.task, lease: ++job.lease };
    }
    return undefined;
  }

  /** Completes a job. Returns false if the lease has expired and another worker has the job. */
  finish({ id, lease }: Job): boolean {
    return this.jobs.get(id)?.lease === lease && this.jobs.delete(id);
  }

  size(): number {
    return this.jobs.size;
  }
}
