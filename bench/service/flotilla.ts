import { loadBuild } from "../helpers/build.ts";
import { upToDate } from "../helpers/peers.ts";
import { DAY_MS, type Line, type Service, totalOf } from "./service.ts";

/** @param path the entry point of a build. @param options further options of `open`. */
export async function openFlotilla(path: string, directory: string, options = {}): Promise<Service> {
  const { emit, enqueue, open, schedule } = await loadBuild(path);
  class Order {
    static indexes = { byCustomer: ["customer", "createdAt"], byNumber: { fields: ["number"], unique: true } } as const;
    static reads = ["view"] as const;
    number: number | null = null;
    customer: string | undefined = undefined;
    createdAt = 0;
    status = "new";
    lines: Line[] = [];
    total = 0;

    place(number: number, customer: string, lines: Line[], isPaid: boolean): void {
      Object.assign(this, { number, customer, lines, createdAt: Date.now(), total: totalOf(lines) });
      if (isPaid) this.paid();
      else {
        schedule(this, "expire", { in: DAY_MS, key: "expiry" });
        enqueue("charge", { cents: this.total }, { onSuccess: [this, "paid"] });
      }
    }
    add(line: Line): number {
      this.lines = [...this.lines.slice(-4), line];
      this.total += totalOf([line]);
      emit({ added: line.sku });
      return this.total;
    }
    paid(): void {
      this.status = "paid";
    }
    expire(): void {
      this.status = "expired";
    }
    view() {
      return { number: this.number, status: this.status, lines: this.lines, total: this.total };
    }
  }
  const app = await open({ Order }, { directory, ...options });
  await app.work("charge", () => "receipt", { concurrency: 50 });
  return {
    fill: (id, number, customer, lines) => app.Order.get(id).place(number, customer, lines, true),
    place: (id, number, customer, lines, idempotencyKey) =>
      app.Order.get(id, { idempotencyKey }).place(number, customer, lines, false),
    add: (id, line, idempotencyKey) => app.Order.get(id, { idempotencyKey }).add(line),
    view: (id) => app.Order.get(id).view(),
    list: async (customer) =>
      (await app.Order.find("byCustomer", { where: [customer], reverse: true, limit: 20 })).items,
    async effects(id, count) {
      const events: unknown[] = [];
      for await (const { event } of app.Order.events(id, { after: 0, signal: AbortSignal.timeout(30_000) })) {
        if (events.push(event) === count) break;
      }
      const origin = { class: "Order", id };
      const [timers, tasks] = await Promise.all([app.countTimers({ origin }), app.countTasks({ origin })]);
      return { events, timers: timers.waiting, tasks: tasks.waiting + tasks.running + tasks.failed };
    },
    archived: () => app.archived({ timeoutMs: DAY_MS }),
    upToDate: () => upToDate(app.supervisor),
    stop: () => app.stop(),
  };
}
