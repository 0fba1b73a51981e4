import type * as dashboardEntry from "../../src/services/dashboard/index.ts";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import { drain, follow, listOf, PATIENT, type Row, rowOf, scattered } from "./data.ts";
import type { Cases, Trial } from "./trial.ts";

class Box {
  static reads = ["length"] as const;
  array: Row[] = [];
  plain: Record<string, Row> = {};
  push(first: number, count: number) {
    for (let at = first; at < first + count; at++) this.array.push(rowOf(at));
  }
  assign(first: number, count: number) {
    for (let at = first; at < first + count; at++) this.plain[`k${at}`] = rowOf(at);
  }
  length() {
    return this.array.length;
  }
}

export class Order {
  static indexes = { byCity: ["city"] } as const;
  name = "";
  city = "";
  total = 0;
  set({ name, city, total }: Row) {
    Object.assign(this, { name, city, total });
  }
}

async function openOrders(trial: Trial, count: number) {
  const app = await trial.flotilla.open({ Order }, { directory: trial.path("data") });
  await forEachIndex(count, 256, (at) => app.Order.get(scattered(at), PATIENT).set(rowOf(at)));
  return app;
}

export const OBJECT_CASES: Cases = {
  async fields(trial) {
    await using app = await trial.flotilla.open({ Box }, { directory: trial.path("data") });
    const rows = listOf(trial.size(20_000), rowOf);
    const texts = await trial.baseline("JSON.stringify", () => listOf(30, () => JSON.stringify(rows).length));
    for (const method of ["push", "assign"] as const) {
      const box = app.Box.get(method, PATIENT);
      await box[method](0, rows.length);
      const add = () => forEachIndex(30, 1, (at) => box[method](rows.length + at, 1));
      await trial.measure(`30 calls that ${method} a row to ${rows.length}`, texts, add);
    }
    const read = () => forEachIndex(30, 1, () => app.Box.get("push", PATIENT).length());
    await trial.measure("30 reads of the array's length", texts, read);
  },

  async filters(trial) {
    const count = trial.size(20_000);
    await using app = await openOrders(trial, count);
    const texts = listOf(count, (at) => JSON.stringify(rowOf(at)));
    const repeat = (act: () => Promise<unknown>) => () => forEachIndex(5, 1, act);
    const parse = repeat(async () => texts.filter((text) => JSON.parse(text).total === 0));
    const parsed = await trial.baseline("JSON.parse", parse);
    const filter = repeat(() => app.Order.count("byCity", { filter: { total: 0 }, ...PATIENT }));
    await trial.measure(`5 filters of ${count} objects, outside the index`, parsed, filter);
    await trial.measure(
      "5 reads of all",
      parsed,
      repeat(() => drain(app.Order.findAll("byCity"))),
    );
  },

  async subscriptions(trial) {
    const { open, emit } = trial.flotilla;
    class Room {
      say(text: string) {
        emit(text);
      }
    }
    await using app = await open({ Room }, { directory: trial.path("data") });
    const talk = () => forEachIndex(200, 1, () => app.Room.get("other", PATIENT).say("hello"));
    await talk();
    const plain = await trial.baseline("without subscriptions", talk);
    const count = trial.size(1_000);
    await using _feeds = follow(count, (at, signal) => app.Room.events(`room ${at}`, { signal }));
    await talk();
    await trial.measure(`200 events beside ${count} idle subscriptions`, plain, talk);
  },

  async "timers-and-tasks"(trial) {
    const { open, schedule } = trial.flotilla;
    class Clock {
      count = 0;
      ring() {
        this.count++;
      }
      set() {
        schedule(this, "ring", { in: 3_600_000 });
      }
    }
    await using app = await open({ Clock }, { directory: trial.path("data") });
    const count = trial.size(5_000);
    const repeat = (call: (at: number) => Promise<unknown>) => () => forEachIndex(count, 64, call);
    const plain = await trial.baseline(
      "plain calls",
      repeat((at) => app.Clock.get(`plain ${at}`, PATIENT).ring()),
    );
    await trial.measure(
      `set ${count} timers`,
      plain,
      repeat((at) => app.Clock.get(`timed ${at}`, PATIENT).set()),
    );
    await trial.measure(
      `enqueue ${count} tasks`,
      plain,
      repeat((at) => app.enqueue("queue", rowOf(at))),
    );
    await trial.measure("cancel them", plain, () => app.cancelTasks({ queue: "queue" }));
  },

  async dashboard(trial) {
    const { dashboard } = await trial.load<typeof dashboardEntry>("services/dashboard/index");
    const count = trial.size(10_000);
    await using app = await openOrders(trial, count);
    await forEachIndex(count, 256, (at) => app.enqueue("mail", rowOf(at)));
    const pages = dashboard(app);
    const repeat = (act: () => Promise<unknown>) => () => forEachIndex(20, 1, act);
    const view = (path: string) =>
      repeat(async () => {
        const response = await pages.fetch(new Request(`http://localhost/${path}`), { name: "bench" });
        const text = await response.text();
        if (!response.ok) throw new Error(`the page "${path}" has failed: ${text}`);
      });
    await view("")();
    const find = await trial.baseline(
      "20 finds of 100",
      repeat(() => app.Order.find("byCity", { limit: 100 })),
    );
    const paths = ["", "objects?class=Order&index=byCity", `object?class=Order&id=${scattered(0)}`, "tasks"];
    for (const path of paths) await trial.measure(`20 views of /${path}, with ${count} tasks`, find, view(path));
  },

  async export(trial) {
    const count = trial.size(20_000);
    await (await openOrders(trial, count)).stop();
    const [data, file] = [trial.path("data"), trial.path("export")];
    const backup = await trial.baseline("a backup", () => trial.command("backup", data, trial.path("backup")));
    await trial.measure(`export ${count} objects`, backup, () => trial.command("objects", data, "--export", file));
    await trial.measure("import them", backup, () => trial.command("objects", trial.path("new"), "--import", file));
    await trial.measure("list them as CSV", backup, () => trial.command("objects", data, "Order", "--csv"));
  },
};
