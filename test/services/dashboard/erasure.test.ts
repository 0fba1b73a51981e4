import { html } from "hono/html";
import { describe, expect, test } from "vitest";
import { type ObjectHandle, objectOf, open, schedule } from "../../../src/index.ts";
import { Runs } from "../../../src/services/dashboard/actions/started-actions.ts";
import { dashboard } from "../../../src/services/dashboard/index.ts";
import { RECEIPT_PREFIX } from "../../../src/services/object/store/keys.ts";
import type { Receipt } from "../../../src/services/object/store/protocol.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { MemoryCluster } from "../object/memory-cluster.ts";
import { filesWith } from "../object/purge/fixtures/customers.ts";
import { openClinic, senderOf, visit, withMethods } from "./visitor.ts";

const SECRET = "7 Example Lane";
const ONE = "class=Customer&id=1";
const logger = { debug() {}, info() {}, warn() {}, error() {} };

class Customer {
  static history = true;
  address = "";
  moves = 0;
  move(address: string) {
    this.address = address;
    this.moves++;
    return { address };
  }
}

async function purgePages(ops: ReturnType<typeof dashboard>): Promise<[preview: string, result: string]> {
  const preview = await visit(senderOf(ops), "/purge");
  return [preview.text, (await preview.submit("Purge")).text];
}

async function reviewMove(app: ObjectHandle) {
  const form = await visit(senderOf(dashboard(app)), `/call?${ONE}&method=move`);
  return form.submit("Review…", { args: JSON.stringify([SECRET]) });
}

describe("the dashboard's own calls", () => {
  test("a result is shown once, and a repetition calls nothing, also in another process", async () => {
    await using app = await openInMemory({ Customer });
    const review = await reviewMove(app);
    expect((await review.submit("Call")).text).toContain(SECRET);
    await app.Customer.erase("1");
    for (const to of [undefined, senderOf(dashboard(app))]) {
      const { status, text } = await review.submit("Call", {}, to);
      expect([status, text]).toEqual([200, expect.stringContaining("was not called again")]);
      expect(text).not.toContain(SECRET);
    }
    expect(await app.Customer.exists("1")).toBe(false);
  });

  test("no receipt has a result, or a hash of arguments", async () => {
    const cluster = new MemoryCluster();
    await using app = await cluster.openMany({ Customer });
    const go = (path: string) => visit(senderOf(dashboard(app)), path);
    await (await reviewMove(app)).submit("Call");
    await (await (await go(`/edit?${ONE}&field=address`)).submit("Review…", { value: "elsewhere" })).submit("Save");
    await (await (await go(`/object?${ONE}`)).click("Take back…")).submit("Take back");
    expect(await app.Customer.fields("1")).toEqual({ address: SECRET, moves: 1 });
    const stored = [...cluster.store.state.entries({ prefix: RECEIPT_PREFIX })].map(([, one]) => one as Receipt);
    expect(stored.map(([, fingerprint]) => fingerprint)).toEqual(["-", "-", "-"]);
    expect(JSON.stringify(stored)).not.toContain(SECRET);
  });

  test("a process keeps neither the result nor the error of a short action, and no ended run after an erasure", async () => {
    const runs = new Runs();
    const run = (key: string, name: string, outcome: Parameters<Runs["once"]>[2]) =>
      runs.once(key, { name, back: [""] }, outcome).outcome.catch(() => {});
    await run("result", "call", async () => ({ title: "", result: html`${SECRET}` }));
    await run("error", "edit", () => Promise.reject(new Error(SECRET)));
    await run("long", "purge", async (report) => {
      report("copying");
      throw new Error("no space");
    });
    expect(["result", "error", "long"].map((key) => runs.get(key)?.state)).toEqual([undefined, undefined, "failed"]);
    runs.forgetEnded();
    expect(runs.get("long")).toBeUndefined();
  });

  test("the files have nothing of them after a purge, whose pages name the archive", async () => {
    const [directory, url] = [temporaryFolder(), temporaryFolder()];
    await using app = await open({ Customer }, { directory, peers: 1, archive: { url }, logger });
    await (await reviewMove(app)).submit("Call");
    expect(filesWith(SECRET, directory)).not.toEqual([]);
    await (await visit(senderOf(dashboard(app)), `/erase?${ONE}`)).submit("Erase");
    const [preview, result] = await purgePages(dashboard(app));
    expect(filesWith(SECRET, directory)).toEqual([]);
    expect(preview).toMatch(/from the files.*The archive keeps the data for as long/s);
    expect(result).toMatch(/from the files.*The archive keeps the data until 2/s);
    expect(preview + result).not.toMatch(/etcd|idempotency/);
  });
});

describe("storeResult: false", () => {
  test("refuses every repetition until the key has expired, also one with the other setting", async () => {
    await using app = await openInMemory({ Customer }, { idempotencyMs: 1_000 });
    const move = (idempotencyKey: string, storeResult: boolean) =>
      app.Customer.get("1", { idempotencyKey, storeResult }).move(SECRET);
    expect(await Promise.all([move("a", false), move("b", true)])).toEqual(Array(2).fill({ address: SECRET }));
    for (const repeat of [() => move("a", false), () => move("a", true), () => move("b", false)])
      await expect(repeat()).rejects.toMatchObject({ code: "ERR_IDEMPOTENCY_CONFLICT" });
    await expect(move("c", "no" as never)).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
    await app.clock.advance(1_001);
    await move("a", false);
    expect(await app.Customer.fields("1")).toMatchObject({ moves: 3 });
  });
});

describe("the pages of a purge", () => {
  test("in memory they name no files, and the app's stored results until they expire", async () => {
    await using app = await openInMemory({ Customer }, { now: new Date("2030-01-01T00:00Z") });
    await app.enqueue("mail", 1);
    await app.cancelTasks({ queue: "mail" }, { idempotencyKey: "a" });
    await app.Customer.erase("1", { idempotencyKey: "a" });
    for (const text of await purgePages(dashboard(app))) expect(text).not.toMatch(/files|etcd|archive|idempotency/);
    await app.Customer.get("1", { idempotencyKey: "a" }).move(SECRET);
    for (const text of await purgePages(dashboard(app))) expect(text).toMatch(/idempotency key.*2030-01-02 00:00:00/);
    await app.clock.advance(86_400_001);
    for (const text of await purgePages(dashboard(app))) expect(text).not.toContain("idempotency");
  });

  test("the date covers all results if there are too many keys to read", async () => {
    const earlier = await openInMemory({ Customer }, { now: 0, idempotencyMs: 9_000 });
    await earlier.Customer.get("1", { idempotencyKey: "a" }).move(SECRET);
    await earlier.stop();
    await using app = await openInMemory({ Customer }, { from: earlier, idempotencyMs: 1_000 });
    await Promise.all(Array.from({ length: 20_000 }, (_, at) => app.Customer.delete("2", { idempotencyKey: `${at}` })));
    expect((await app.purgeScope()).resultsUntil).toEqual(new Date(9_000));
  });

  test.each([false, true])("on etcd with compact: %s they say what etcd keeps", async (compactsEtcd) => {
    const scope = { storage: "etcd", hasArchive: false, compactsEtcd, resultsUntil: undefined } as const;
    const { app } = await openClinic();
    for (const text of await purgePages(withMethods(app, { purgeScope: async () => scope }))) {
      expect(text).toMatch(/keys in etcd.*etcdctl defrag.*write-ahead log/s);
      expect(text).not.toMatch(/the files|archive/);
      expect(text.includes("still returns the data from its history")).toBe(!compactsEtcd);
    }
  });

  test("an archive without a limit keeps the data for good", async () => {
    const { app } = await openClinic();
    const [, result] = await purgePages(
      withMethods(app, { purge: async () => ({ archivedUntil: new Date(8.64e15) }) }),
    );
    expect(result).toContain("for good");
  });
});

describe("an object that does not exist", () => {
  test.each([
    ["the class's page", false],
    ["its own page", true],
  ])("is created by a call from %s", async (_, opensObject) => {
    const { app, go } = await openClinic();
    const list = await go("objects?class=Patient");
    const methods = opensObject
      ? await (await list.submit("Open", { id: " 9 " })).click("Call a method…")
      : await (await list.click("Call a method…")).submit("Continue", { id: " 9 " });
    const review = await (await methods.click("visit()")).submit("Review…", { args: "[2]" });
    expect(review.text).toContain("may create it");
    expect((await (await review.submit("Call")).click("Back")).text).toContain("visits 2");
    expect(await app.Patient.fields("9")).toMatchObject({ visits: 2 });
  });

  test("stays erased if its method has the guard of the manual", async () => {
    class Member {
      hasJoined = false;
      invoices = 0;
      join() {
        this.hasJoined = true;
      }
      bill() {
        if (this.hasJoined) this.invoices++;
      }
    }
    class Club {
      plan() {
        schedule(this, "bill", { in: 1_000 });
      }
      bill() {
        objectOf(Member, "1").bill();
      }
    }
    await using app = await openInMemory({ Member, Club });
    await Promise.all([app.Member.get("1").join(), app.Club.get("1").plan(), app.Member.erase("1")]);
    await app.clock.advance(1_000);
    expect(await app.Member.exists("1")).toBe(false);
  });
});
