import { setTimeout as sleep } from "node:timers/promises";
import type * as entry from "../src/services/dashboard/index.ts";
import { forEachIndex } from "../src/tools/bench/harness/clients.ts";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { COUNT, option, RUNS } from "../src/tools/bench/harness/options.ts";
import { measure } from "../src/tools/bench/harness/rounds.ts";
import { loadBuild } from "./helpers/build.ts";
import { BUILD, importBuilt } from "./helpers/measured.mjs";
import { runScript } from "./helpers/script.ts";

const OUTSTANDING = 2_000;
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

class Patient {
  static history = true;
  static indexes = { byPhone: ["phone"] } as const;
  phone = "";
  register(phone: string) {
    this.phone = phone;
  }
}

const PAGES = {
  overview: "",
  "health.json": "health.json",
  "failed tasks": "tasks?state=failed",
  "tasks with one error": "tasks?state=failed&queue=sms&error=503",
  "tasks, none matching": "tasks?state=waiting",
  timers: "timers",
  "preview of a retry": "retry-tasks?state=failed",
  ids: "objects?class=Patient",
  index: "objects?class=Patient&index=byPhone",
  "search in an index": "objects?class=Patient&index=byPhone&key0=030+0",
  object: "object?class=Patient&id=0",
  "form of an edit": "edit?class=Patient&id=0&field=phone",
  "preview of an erasure": "erase?class=Patient&id=0",
};

await runScript({
  name: "dashboard",
  summary: "the time of each kind of page, and whether its scans finish",
  options: {
    objects: option(COUNT, "number of objects", "500000", "2000"),
    tasks: option(COUNT, "number of failed tasks", "100000", "1000"),
    runs: RUNS,
  },
  async run(context, { objects, tasks, runs }) {
    const { open, PermanentError } = await loadBuild(BUILD);
    const { dashboard } = await importBuilt<typeof entry>("services/dashboard/index");
    await using folder = await subfolder(context);
    await using app = await open({ Patient }, { directory: folder.path, logger: SILENT });
    await forEachIndex(objects, OUTSTANDING, (at) => app.Patient.get(String(at)).register(`030 ${at}`));
    await forEachIndex(tasks, OUTSTANDING, (at) => app.enqueue("sms", { at, text: "See you tomorrow at 10:15." }));
    const fail = ({ at }: { at: number }) => {
      throw new PermanentError(`the provider answered ${500 + (at % 5)}`);
    };
    await app.work("sms", fail, { concurrency: 1_000 });
    while ((await app.queues())[0]?.failed !== tasks) await sleep(200, undefined, { signal: context.signal });

    await using server = await dashboard(app).listen({ canWrite: true });
    for (const [page, path] of Object.entries(PAGES)) {
      await measure(context, { parameters: { objects, tasks, page }, runs }, async () => {
        const start = performance.now();
        const response = await fetch(server.url + path);
        const text = await response.text();
        const ms = performance.now() - start;
        if (!response.ok || text.includes('role="alert"')) throw new Error(`the page "${page}" has failed: ${text}`);
        return {
          figures: { ms, kB: text.length / 1_000, "unfinished scans": text.split("has not finished").length - 1 },
        };
      });
    }
  },
});
