import { describe, expect, test } from "vitest";
import { find, objectOf, schedule } from "../../../../src/index.ts";
import { DEFINE_VERIFIED_INDEX, INDEX_STEP } from "../../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const PATIENT = { timeoutMs: 60_000 };
const range = (length: number) => Array.from({ length }, (_, at) => at);

/** By the id of its object, how often a method has run. */
let runs = new Map<string, number>();
let draws = 0;

/** Each run draws another number. One in seven is that of a stored booking. */
function draw(id: string): number {
  runs.set(id, (runs.get(id) ?? 0) + 1);
  return ++draws % 7 === 0 ? draws / 7 : -draws;
}

class Booking {
  static indexes = { byCode: { fields: ["code"], unique: true } } as const;
  code: number | null = null;
  visits = 0;
  set(code: number): void {
    this.code = code;
  }
  visit(): number {
    return ++this.visits;
  }
  drawCode(id: string): void {
    this.code = draw(id);
  }
  drawId(id: string): number {
    return objectOf(Booking, `${draw(id)}`).visit();
  }
  later(method: "drawCode" | "drawId", id: string): void {
    schedule(this, method, { in: 10, retry: { attempts: 1 } }, id);
  }
}

describe.each([
  ["answers waiting methods", true],
  ["does not", false],
])("if the store %s", (_, answersAtOnce) => {
  const CALLS = 60;

  async function start() {
    const cluster = new MemoryCluster();
    const first = await cluster.openMany({ Booking });
    await Promise.all(range(300).map((at) => first.Booking.get(`${at}`, PATIENT).set(at)));
    await first.stop();
    [runs, draws] = [new Map(), 0];
    return { cluster, app: await cluster.openMany({ Booking }, { isAlone: true, answersAtOnce }) };
  }

  test.each([
    ["drawCode", 5],
    ["drawId", 8],
  ] as const)("%s ends after a few runs, as a call and as a timer", async (method, maxRuns) => {
    const { cluster, app } = await start();
    await Promise.all(range(CALLS).map((at) => app.Booking.get(`timer ${at}`, PATIENT).later(method, `timer ${at}`)));
    cluster.time += 10;
    const calls = range(CALLS).map((at) => app.Booking.get(`call ${at}`, PATIENT)[method](`call ${at}`));
    const failures = (await Promise.allSettled(calls)).filter((outcome) => outcome.status === "rejected");
    for (const { reason } of failures) expect(reason.code).toBe("ERR_DUPLICATE_KEY");
    const lastTimer = () => app.Booking.timers(`timer ${CALLS - 1}`).next();
    await expect.poll(async () => (await lastTimer()).value?.due).toBeUndefined();
    expect(runs.size).toBe(2 * CALLS);
    expect(Math.max(...runs.values())).toBeLessThanOrEqual(maxRuns);
    // No duplicate was stored, and no stored object was taken for a new one.
    expect(await app.Booking.count("byCode", { from: 0 })).toBe(300);
    await app.stop();
  });

  test("a stream of duplicates does not keep a call from ending", async () => {
    const { cluster, app } = await start();
    const duplicates: Promise<unknown>[] = [];
    const addDuplicate = async () => {
      const at = duplicates.length;
      duplicates.push(
        app.Booking.get("copy", PATIENT)
          .set(at)
          .catch(({ code }) => code),
      );
      if (at < 100) cluster.beforeAnswer = addDuplicate;
    };
    await app.Booking.get("copy").visit();
    await addDuplicate();
    await app.Booking.get("innocent", PATIENT).drawCode("innocent");
    expect(runs.get("innocent")).toBeLessThanOrEqual(3);
    cluster.beforeAnswer = undefined;
    expect(new Set(await Promise.all(duplicates))).toEqual(new Set(["ERR_DUPLICATE_KEY"]));
    await app.stop();
  });
});

test("a key that a step of a build takes between the check and the commit is a duplicate", async () => {
  class Seat {
    code = 0;
    set(code: number): void {
      this.code = code;
    }
  }
  const cluster = new MemoryCluster();
  await using app = await cluster.openMany({ Seat }, { runTimers: false });
  await Promise.all(range(600).map((at) => app.Seat.get(`${1_000 + at}`, PATIENT).set(at)));
  // The first step reaches the first seat, but not the last.
  const index = { name: "byCode", fields: ["code"], unique: true };
  const { result } = await cluster.store.propose([DEFINE_VERIFIED_INDEX, "defined", "Seat", index]);
  expect(result).toMatchObject([{ phase: "building" }]);
  cluster.fault = (apply) => cluster.store.propose([INDEX_STEP]).then(apply);
  await expect(app.Seat.get("1000", PATIENT).set(599)).rejects.toMatchObject({ code: "ERR_DUPLICATE_KEY" });
  expect((await cluster.store.propose([INDEX_STEP])).result).toMatchObject([{ phase: "ready", problems: 0 }]);
});

describe.each([
  ["small", 0],
  ["large", 5_000],
])("the keys of a %s object are those that are stored", (_, length) => {
  let lastContact = { email: "" };
  class User {
    static indexes = { byEmail: { fields: ["contact.email"], unique: true } } as const;
    contact: { email: string | null } = { email: null };
    text = "";
    register(email: string): void {
      this.text = "x".repeat(length);
      this.contact = { email };
    }
    leak(): void {
      lastContact = this.contact as typeof lastContact;
    }
    touch(): void {
      this.text += this.contact.email?.length;
    }
    append(): void {
      this.text += "y";
    }
    appendAndFind(id: string): unknown[] {
      objectOf(User, id).append();
      return find(User, "byEmail", { prefix: "" }).items.map(({ fields }) => fields.contact.email);
    }
  }

  async function start(late: string) {
    const app = await openInMemory({ User });
    for (const id of ["ada", "bob"]) await app.User.get(id).register(id);
    await app.User.get("ada").leak();
    lastContact.email = late;
    return app;
  }

  const emailsOf = async (app: Awaited<ReturnType<typeof start>>, prefix = "") =>
    (await app.User.find("byEmail", { prefix })).items.map(({ fields }) => fields.contact.email);

  test("a late change moves the entry once it is stored", async () => {
    await using app = await start("eve");
    await app.User.get("ada").touch();
    expect([await emailsOf(app, "eve"), await emailsOf(app, "ada")]).toEqual([["eve"], []]);
    await app.User.get("other").register("ada");
  });

  test("a late change cannot store a duplicate", async () => {
    await using app = await start("bob");
    // The run that finds the key taken is undone, and the late change with it.
    await app.User.get("ada").touch();
    expect(await emailsOf(app)).toEqual(["ada", "bob"]);
  });

  test("a query in a method finds what the replicas will", async () => {
    await using app = await start("eve");
    expect(await app.User.get("finder").appendAndFind("ada")).toEqual(await emailsOf(app));
  });
});
