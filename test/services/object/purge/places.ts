import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished } from "vitest";
import { deleteObject, emit, enqueue, eraseObject, type Objects, schedule, unschedule } from "../../../../src/index.ts";
import { DEFINE_VERIFIED_INDEX, DROP_INDEX, EXCHANGE, STAGE } from "../../../../src/services/object/store/protocol.ts";
import { published } from "../../../built/compiled.ts";
import { all } from "../fixtures/classes.ts";

const HOLDING_WORKER = published("test/services/object/purge/fixtures/holding-worker.ts");
const HOUR_MS = 3_600_000;
const PATIENT = { timeout: 60_000 };

const errorWith = (text: string) => Object.assign(new Error(text, { cause: new Error(text) }), { code: text });

export class Box {
  value: unknown = null;
  padding = "";

  set(value: unknown, isLarge = false): unknown {
    this.value = value;
    if (isLarge) this.padding = "x".repeat(100_000);
    return value;
  }

  get(): unknown {
    return this.value;
  }

  announce(text: string): void {
    emit(text);
  }

  plan(method: "get" | "fail", options: object, text: string): void {
    schedule(this as Box, method as "fail", { key: text, ...options } as { key: string; in: number }, text);
  }

  cancel(key: string): void {
    unschedule(this, key);
  }

  fail(text: string): void {
    throw errorWith(text);
  }

  send(queue: string, text: string, options: object): string {
    const callback = [this as Box, "receive", text] as const;
    return enqueue(queue, text, { onSuccess: callback, onFailure: callback, ...options });
  }

  post(queue: string): void {
    enqueue(queue, null, { group: "group" });
  }

  receive(_outcome: unknown, _text: string): void {
    this.value = "received";
  }

  leave(erases: boolean): void {
    (erases ? eraseObject : deleteObject)(this);
  }
}

export const CLASSES = {
  Box,
  Indexed: class Indexed extends Box {
    static readonly indexes = { plain: ["value"], unique: { fields: ["value"], unique: true } } as const;
  },
  Unindexed: class Unindexed extends Box {},
  Recorded: class Recorded extends Box {
    static readonly history = true;
  },
  Dropped: class Dropped extends Box {
    static readonly history = true;
  },
  Expiring: class Expiring extends Box {
    static readonly history = { keepMs: 1 };
  },
};

export interface Scene {
  readonly app: Objects<typeof CLASSES>;
  /** With these, another process opens the same objects. */
  readonly options: object;
  /** Sends a command of the store, as a process would that is killed afterwards. */
  readonly propose: (command: unknown) => Promise<unknown>;
  readonly pick: <Item>(...items: Item[]) => Item;
  /** Unique to a place. */
  readonly id: string;
  readonly text: string;
}

/** Stores the scene's text, and returns the function that makes it unreadable. */
type Place = (scene: Scene) => Promise<() => Promise<unknown>>;

/** A parent whose children, which are enough for a table, refer back to it. */
export function family(text: string): object {
  const parent = { text, children: new Map<number, object>() };
  for (let child = 0; child < 200; child++) parent.children.set(child, { parent, text });
  return parent;
}

function shapeOf({ pick, text }: Scene): unknown {
  const shared = { text };
  return pick<unknown>(text, text.repeat(2_000), { [text]: 1 }, new Map([[text, text]]), new Set([shared]), [
    shared,
    shared,
  ]);
}

function deletionOf({ app, id, pick }: Scene, name: keyof typeof CLASSES): () => Promise<unknown> {
  return pick<() => Promise<unknown>>(
    () => app[name].delete(id),
    () => app[name].erase(id),
    () => app[name].get(id).leave(pick(true, false)),
  );
}

function leasedBy(queue: "idle" | "blocked" | "killed"): Place {
  return async ({ app, options, id, text, pick }) => {
    const key = await app.Box.get(id).send(queue, text, pick({}, { group: "group" }));
    const child = spawn(process.execPath, ["--no-warnings", HOLDING_WORKER, JSON.stringify(options), queue], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    onTestFinished(() => void child.kill("SIGKILL"));
    await once(child.stdout, "data");
    if (queue === "killed") child.kill("SIGKILL");
    return () => app.cancelTask(queue, key);
  };
}

/** Wherever users' data can go. */
export const PLACES: Readonly<Record<string, Place>> = {
  "an overwritten field": async (scene) => {
    const box = scene.app.Box.get(scene.id);
    await box.set(shapeOf(scene), scene.pick(true, false));
    return () => box.set(null);
  },
  "a deleted object": async (scene) => {
    await scene.app.Box.get(scene.id).set(shapeOf(scene), scene.pick(true, false));
    return deletionOf(scene, "Box");
  },
  "a cycle through a table": async ({ app, id, text }) => {
    await app.Box.get(id).set(null, true);
    await app.Box.get(id).set(family(text));
    return () => app.Box.get(id).set(null);
  },
  "the keys of indexes": async (scene) => {
    const box = scene.app.Indexed.get(scene.id);
    await box.set(scene.text);
    return scene.pick(() => box.set("other"), deletionOf(scene, "Indexed"));
  },
  "a dropped index with duplicates": async ({ app, id, text, propose }) => {
    const boxes = [id, `${id} twin`].map((name) => app.Unindexed.get(name));
    for (const box of boxes) await box.set(text);
    await propose([DEFINE_VERIFIED_INDEX, "defined", "Unindexed", { name: "old", fields: ["value"], unique: true }]);
    return async () => {
      await propose([DROP_INDEX, "dropped", "Unindexed", "old"]);
      for (const box of boxes) await box.set(null);
    };
  },
  "erased history and events": async (scene) => {
    const { app, id, text, pick } = scene;
    await app.Recorded.get(id).set(shapeOf(scene), pick(true, false));
    await app.Recorded.get(id).announce(text);
    return pick<() => Promise<unknown>>(
      () => app.Recorded.erase(id),
      () => app.Recorded.get(id).leave(true),
    );
  },
  "dropped history": async ({ app, id, text }) => {
    for (const value of [text, null]) await app.Dropped.get(id, { by: text }).set(value);
    return () => app.Dropped.dropHistory();
  },
  "expired history": async ({ app, id, text }) => {
    await app.Expiring.get(id).set(text);
    return () => app.Expiring.get(id).set(null);
  },
  "a removed consumer and the event that it has retained": async ({ app, id, text }) => {
    await (await app.consume(text, () => {})).stop();
    await app.Box.get(id).announce(text);
    return () => app.removeConsumer(text);
  },
  "an expired receipt": async ({ app, id, text }) => {
    await app.Box.get(id, { idempotencyKey: text }).set(text);
    return () => app.Box.get(id).set(null);
  },
  "a pending timer": async (scene) => {
    const { app, id, text, pick } = scene;
    await app.Box.get(id).plan("get", pick<object>({ in: HOUR_MS }, { every: HOUR_MS }, { cron: "0 0 29 2 *" }), text);
    return pick(() => app.Box.get(id).cancel(text), deletionOf(scene, "Box"));
  },
  "a failed timer": async (scene) => {
    const { app, id, text, pick } = scene;
    await app.Box.get(id).plan("fail", { in: 0, retry: { attempts: 1 } }, text);
    await expect.poll(() => all(app.failedTimers()), PATIENT).toHaveLength(1);
    return pick(() => app.cancelTimer({ class: "Box", id, key: text }), deletionOf(scene, "Box"));
  },
  "waiting tasks": async ({ app, id, text }) => {
    const keys = [
      await app.Box.get(id).send(id, text, { group: text }),
      await app.enqueue(id, text, { group: text, idempotencyKey: text }),
    ];
    return () => Promise.all(keys.map((key) => app.cancelTask(id, key)));
  },
  "a finished task": async ({ app, id, text, pick }) => {
    await app.Box.get(id).send(id, text, { group: text, retry: { attempts: 1 } });
    return async () => {
      await app.work(
        id,
        pick<() => unknown>(
          () => text,
          () => Promise.reject(errorWith(text)),
        ),
      );
      await expect.poll(() => app.Box.get(id).get(), PATIENT).toBe("received");
    };
  },
  "a failed task": async ({ app, id, text }) => {
    const key = await app.enqueue(id, text, { group: text, retry: { attempts: 1 } });
    await app.work(id, () => Promise.reject(errorWith(text)));
    await expect.poll(() => all(app.failedTasks()), PATIENT).toHaveLength(1);
    return () => app.cancelTask(id, key);
  },
  "the second attempt of a task in a group": async ({ app, id, text }) => {
    const key = await app.Box.get(id).send(id, text, { group: "group" });
    let attempts = 0;
    const handler = () => (++attempts === 1 ? Promise.reject(errorWith(text)) : new Promise(() => {}));
    await app.work(id, handler, { leaseMs: HOUR_MS, timeoutMs: HOUR_MS, stopMs: 0 });
    await expect.poll(() => attempts, PATIENT).toBe(2);
    return () => app.cancelTask(id, key);
  },
  "the origin of a running task, and the filter that cancels it": async ({ app, id, text, propose }) => {
    await app.Box.get(text).post(id);
    await propose([EXCHANGE, id, Date.now(), "lease", HOUR_MS, [], 1]);
    return async () => expect(await app.cancelTasks({ origin: { class: "Box", id: text }, state: "running" })).toBe(1);
  },
  "a task in a group whose lease has expired": async ({ app, id, text, propose }) => {
    const key = await app.enqueue(id, text, { group: text });
    expect(await propose([EXCHANGE, id, Date.now(), "lease", 1, [], 1])).toMatchObject({
      result: { leased: [[key, {}]] },
    });
    return () => app.cancelTask(id, key);
  },
  "a task of an idle process": leasedBy("idle"),
  "a task of a blocked process": leasedBy("blocked"),
  "a task of a killed process": leasedBy("killed"),
  "a staged commit": async ({ id, text, propose }) => {
    await propose([STAGE, "a killed executor", id, 0, Buffer.from(text)]);
    return async () => {};
  },
};
