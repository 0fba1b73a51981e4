import { readFileSync } from "node:fs";
import { transformSync } from "esbuild";
import { expect, onTestFinished, test } from "vitest";
import { dueTime, RetryLater, schedule, unschedule } from "../../../src/index.ts";
import { openInMemory } from "../../../src/tools/testing/memory/open-in-memory.ts";
import { codeBlocks } from "../../code-blocks.ts";

// Runs the code of the pages on timers and migrations. Each case has an object that no call loads, and a timer that is
// retried late.

// biome-ignore lint/suspicious/noExplicitAny: the classes come from the pages at run time.
type Untyped = any;

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
/** A Monday. */
const START = Date.UTC(2030, 0, 7);
const logger = { debug() {}, info() {}, warn() {}, error() {} };

const BLOCKS = ["objects/timers", "objects/migrations"].flatMap((page) =>
  codeBlocks(readFileSync(new URL(`../../../docs/${page}.md`, import.meta.url), "utf8"), /.*/),
);
const covered = new Set<string | undefined>();

/** Declares a case, which receives the first block with each of these texts. */
function recipe(title: string, texts: string[], run: (...blocks: string[]) => Promise<void>): void {
  const blocks = texts.map((text) => BLOCKS.find((block) => block.includes(text)));
  for (const block of blocks) covered.add(block);
  test(title, () => {
    expect(blocks).not.toContain(undefined);
    return run(...(blocks as string[]));
  });
}

/** Runs code with these variables, and then returns the value of an expression. */
function evaluate(code: string, result: string, variables = {}) {
  const scope = { dueTime, schedule, unschedule, ...variables };
  const script = transformSync(code.replace(/^import .*|^export /gm, ""), { loader: "ts" }).code;
  return new Function(...Object.keys(scope), `return (async () => { ${script}; return ${result} })()`)(
    ...Object.values(scope),
  );
}

/** Starts a release, after stopping the previous one. */
async function deploy(classes: Untyped, from?: Untyped, downMs = 0): Promise<Untyped> {
  await from?.stop();
  const app = await openInMemory(classes, { from, logger, now: (from?.clock.now() ?? START) + downMs });
  onTestFinished(() => app.stop());
  return app;
}

/** Makes a timer's method throw while `outage.error` is set, and record the due time of each success since `START`. */
function watch(Class: Untyped, method: string) {
  const outage = { error: new Error("out of order") as Error | undefined, runs: [] as number[] };
  const original = Class.prototype[method];
  Class.prototype[method] = function () {
    if (outage.error) throw outage.error;
    outage.runs.push(Number(dueTime()) - START);
    original?.call(this);
  };
  return outage;
}

/** Starts an object that sets a timer with this statement. The timer's method is out of order. */
async function startTimer(statement: string, method: string, members = "") {
  const Patient = await evaluate(`class Patient { begin() {\n${statement}\n} ${members} }`, "Patient");
  const outage = watch(Patient, method);
  const app = await deploy({ Patient });
  await app.Patient.get("a").begin();
  return { app, outage, Patient };
}

async function retryFailed(app: Untyped): Promise<void> {
  await app.retryTimers({ state: "failed" });
  await app.clock.idle();
}

test("each block of the pages has a case", () => {
  expect(BLOCKS.filter((block) => !covered.has(block))).toEqual([]);
});

recipe("an order expires unless it is paid", ['"expire"'], async (code) => {
  const Order = await evaluate(code, "Order");
  const outage = watch(Order, "expire");
  let app = await deploy({ Order });
  for (const id of ["idle", "paid"]) await app.Order.get(id).place();
  await app.clock.advance(HOUR);
  await app.Order.get("paid").pay();
  outage.error = undefined;
  app = await deploy({ Order }, app, DAY);
  await retryFailed(app);
  expect(outage.runs).toEqual([15 * MINUTE]);
  expect(await app.Order.fields("idle")).toEqual({ status: "expired" });
  expect(await app.Order.fields("paid")).toEqual({ status: "paid" });
});

for (const [method, downMs, runs] of [
  ["refresh", DAY, [MINUTE]],
  ["report", 7 * DAY, [0, 1, 2, 3, 4, 7].map((day) => day * DAY + 8.5 * HOUR)],
  ["sync", HOUR, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10].map((hour) => hour * HOUR)],
] as const) {
  recipe(
    `the timer ${method} fails, and is listed and retried after downtime`,
    [`"${method}"`, "listTimers"],
    async (code, repair) => {
      const { app: before, outage, Patient } = await startTimer(code, method);
      await before.clock.advance(9 * HOUR);
      outage.error = undefined;
      const app = await deploy({ Patient }, before, downMs);
      const lines: unknown[] = [];
      await evaluate(repair, "", { app, console: { log: (...parts: unknown[]) => lines.push(parts.join(" ")) } });
      await app.clock.idle();
      expect(lines).toEqual([expect.stringContaining(`a ${method} Error: out of order`)]);
      expect(outage.runs).toEqual(runs);
    },
  );
}

recipe("an hourly interval survives a start every 30 minutes", ['"sync"'], async (code) => {
  let { app, outage, Patient } = await startTimer(code, "sync");
  for (let start = 1; start <= 6; start++) {
    if (start === 5) outage.error = undefined;
    app = await deploy({ Patient }, app, 30 * MINUTE);
    await app.Patient.get("a").begin();
    await app.clock.idle();
  }
  expect(outage.runs).toEqual([HOUR, 2 * HOUR, 3 * HOUR]);
});

for (const [days, runs] of [
  [2.5, [0]],
  [3.5, []],
] as const) {
  recipe(`three days of retries meet an outage of ${days} days`, ['"renew"'], async (code) => {
    const { app, outage } = await startTimer(code, "renew");
    await app.clock.advance(days * DAY);
    outage.error = undefined;
    await app.clock.advance(DAY);
    expect(outage.runs).toEqual(runs);
  });
}

for (const [how, error, retry] of [
  ["by an operator", new Error("out of order"), "undefined"],
  ["by its policy", new Error("out of order"), `{ firstDelayMs: ${DAY / 6} }`],
  ["after RetryLater", new RetryLater(2.25 * HOUR), "undefined"],
] as const) {
  recipe(`a chain keeps every step if it is retried ${how}`, ["step()"], async (code) => {
    const first = `schedule(this, "step", { in: ${HOUR}, retry: ${retry} })`;
    let { app, outage, Patient } = await startTimer(first, "step", `steps = 0; ${code}`);
    for (const restarts of [false, true]) {
      outage.error = error;
      await app.clock.advance(5.5 * HOUR);
      outage.error = undefined;
      if (restarts) app = await deploy({ Patient }, app, 2 * HOUR);
      await retryFailed(app);
      await app.clock.advance(4.5 * HOUR);
    }
    expect(outage.runs).toEqual(Array.from({ length: 22 }, (_, at) => (at + 1) * HOUR));
    expect(await app.Patient.fields("a")).toEqual({ steps: 22 });
  });
}

/** Adds methods to a release, with which a timer calls a method, but fails throughout the first day. */
function withTimer(Class: Untyped) {
  Object.assign(Class.prototype, {
    later(this: Untyped, ...call: unknown[]) {
      (schedule as Untyped)(this, "late", { in: 0 }, ...call);
    },
    late(this: Untyped, method: string, argument: unknown) {
      if (Date.now() < START + DAY) throw new Error("out of order");
      this[method](argument);
    },
  });
  return Class;
}

/**
 * Starts a release with three objects, on which `add(100)` was called. The timer of "late" has failed to add 10.
 * A fourth, "ancient", has been idle since before the class had its field.
 */
async function firstRelease(Order: Untyped) {
  class Ancient {
    isPlaced = false;
    place() {
      this.isPlaced = true;
    }
  }
  const earlier = await deploy({ Order: Ancient });
  await earlier.Order.get("ancient").place();
  // One release may not both remove a field and add another.
  const app = await deploy({ Order: withTimer(Order) }, await deploy({ Order: class {} }, earlier));
  for (const id of ["busy", "idle", "late"]) await app.Order.get(id).add(100);
  await app.Order.get("late").later("add", 10);
  await app.clock.advance(DAY);
  return app;
}

function duesIn(app: Untyped): Promise<unknown[]> {
  return Promise.all(["busy", "idle", "late", "ancient"].map((id) => app.Order.get(id).due()));
}

recipe(
  "a migration precedes a retry, and migrateAll reaches the rest",
  ["class Warehouse", "migrateAll()"],
  async (code, migrateAll) => {
    class Before {
      items = new Map();
      add(count: number) {
        this.items.set("nail", count);
      }
    }
    class Order extends (await evaluate(code, "Warehouse")) {
      add(count: number) {
        (this as Untyped).stocks.get("nail").count += count;
      }
    }
    const app = await deploy({ Order: withTimer(Order) }, await firstRelease(Before));
    await retryFailed(app);
    expect(await app.Order.fields("late")).toEqual({ stocks: new Map([["nail", { count: 1_210 }]]) });
    expect(await evaluate(migrateAll, "{ objects, failed }", { app })).toEqual({ objects: 4, failed: [] });
    expect(await app.Order.fields("idle")).toEqual({ stocks: new Map([["nail", { count: 1_200 }]]) });
  },
);

recipe(
  "a compatible migration can be rolled back and repeated",
  ["currency", "class Original"],
  async (code, original) => {
    const { Order, Original } = await evaluate(code + original, "{ Order, Original }");
    Original.version = 1;
    Original.prototype.migrate = () => {};
    Order.prototype.due = function () {
      return `${this.total} ${this.currency}`;
    };
    let app = await deploy({ Order }, await firstRelease(Original));
    for (const id of ["busy", "late"]) expect(await app.Order.get(id).due()).toBe("100 EUR");
    app = await deploy({ Order: Original }, app);
    await app.Order.get("busy").add(1);
    await retryFailed(app);
    expect(await duesIn(await deploy({ Order }, app))).toEqual(["101 EUR", "100 EUR", "110 EUR", "0 EUR"]);
  },
);

for (const path of [
  "Original Expanded migrateAll Contracted",
  "Original Expanded Original Expanded migrateAll Contracted Expanded Contracted",
  "Original Contracted Reverted migrateAll Original",
]) {
  const steps = path.split(" ");
  const names = [...new Set(steps)].filter((step) => step !== "migrateAll");
  recipe(
    `no write is lost on the way ${path}`,
    names.map((name) => `class ${name}`),
    async (...blocks) => {
      const releases = await evaluate(blocks.join(""), `{ ${names} }`);
      for (let retryAt = 1; retryAt < steps.length; retryAt++) {
        let app = await firstRelease(releases.Original);
        for (const [at, step] of steps.entries()) {
          if (step === "migrateAll") expect((await app.Order.migrateAll()).failed).toEqual([]);
          else app = await deploy({ Order: withTimer(releases[step]) }, app);
          await app.Order.get("busy").add(1);
          if (at === retryAt) await retryFailed(app);
        }
        expect(await duesIn(app)).toEqual([100 + steps.length, 100, 110, 0]);
      }
    },
  );
}

test.each([{ stop() {} }, { clock: {} }, "./data", null])("`from: %o` is refused with advice", async (from) => {
  await expect(openInMemory({ Order: class {} }, { from: from as never })).rejects.toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: expect.stringMatching(/^from: expected a result of openInMemory .*restore a backup/),
  });
});

recipe("a migration copies a field before it changes it", ["structuredClone(this.price)"], async (code) => {
  const fields = "price = { amount: 3 }; euros = 0; sell() { this.price.amount++; }";
  const before = await deploy({ Offer: await evaluate(`class Offer { ${fields} }`, "Offer") });
  await before.Offer.get("a").sell();
  const Offer = await evaluate(`class Offer { static version = 1; ${fields} migrate() {\n${code}\n} }`, "Offer");
  const app = await deploy({ Offer }, before);
  await app.Offer.migrateAll();
  expect(await app.Offer.fields("a")).toEqual({ price: { amount: 400 }, euros: 4 });
});
