import type { RequestListener } from "node:http";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Dashboard } from "../../../src/services/dashboard/index.ts";
import { useReusedThreads } from "../../built/thread.ts";
import { Browser, CHROMIUM, type Tab } from "../../tools/page/browser.ts";
import { openReleases } from "./fixtures/releases.ts";
import { alternating, express, inExpress, inFastify, inNode, serve } from "./servers.ts";
import { ADA, openClinic, withMethods } from "./visitor.ts";

useReusedThreads();

/** Polls, since a navigation would end a wait within the page. */
function shows(tab: Tab, text: string, message = "the page"): Promise<void> {
  const read = () => tab.evaluate('document.readyState === "complete" ? document.body.innerText : ""');
  return expect.poll(read, { timeout: 60_000, message }).toContain(text);
}

describe.skipIf(CHROMIUM === undefined)("in Chromium", () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await Browser.start();
  });
  afterAll(() => browser[Symbol.asyncDispose]());

  test.each<[string, (ops: Dashboard) => Promise<string>]>([
    ["node:http", async (ops) => `${await inNode(ops)}/ops/`],
    ["Express", async (ops) => `${await inExpress(ops, express.urlencoded())}/ops/`],
    ["Fastify", async (ops) => `${await inFastify(ops)}/ops/`],
    ["listen", async (ops) => (await ops.listen({ canWrite: true })).url],
  ])("a record is repaired on a phone, through %s", async (_name, mount) => {
    const { app, ops } = await openClinic();
    const [id, name] = [" ../\n%", `\n<b>${"Grace".repeat(40)}</b>\n`];
    await app.Patient.get(id).set({ name });
    const tab = await browser.open(`${await mount(ops)}objects`, { width: 375 });
    await tab.click(".chip");
    await shows(tab, "<b>Grace");
    await tab.click('[href$="field=name"]');
    await shows(tab, "New value");
    await tab.evaluate('document.querySelector("textarea").value += "Hopper"');
    await tab.click(".primary");
    await shows(tab, "What will change");
    await tab.click(".primary");
    await shows(tab, "Saved the change");
    expect(await app.Patient.fields(id)).toMatchObject({ name: `${name}Hopper` });
    expect(await tab.evaluate("document.documentElement.scrollWidth")).toBe(375);
    expect(tab.problems).toEqual([]);
  });

  test("Back after an edit works, and the history's old value is not dimmed", async () => {
    const { ops } = await openClinic();
    const { url } = await ops.listen({ canWrite: true });
    const tab = await browser.open(`${url}edit?class=Patient&id=5&field=name`);
    await tab.evaluate('document.querySelector("textarea").value = "Ada"');
    await tab.click(".primary");
    await shows(tab, "What will change");
    await tab.click(".primary");
    await shows(tab, "Saved the change");
    expect(await tab.evaluate('getComputedStyle(document.querySelector("del")).opacity')).toBe("1");
    await tab.evaluate("history.back()");
    // The browser restores the preview if it has kept the page, and otherwise loads its URL, as a reload does.
    await expect.poll(() => tab.evaluate("location.pathname"), { timeout: 60_000 }).toMatch(/\/edit$/);
    await tab.evaluate("location.reload()");
    await shows(tab, "New value");
    expect(await tab.evaluate('document.querySelector("textarea").value')).toBe("Ada");
    expect(tab.problems).toEqual([]);
  });

  test("the page of a long action leads on when it ends", async () => {
    const { app } = await openClinic();
    await app.Patient.get("5").notify();
    const end = Promise.withResolvers<number>();
    const { url } = await withMethods(app, { cancelTasks: () => end.promise }).listen({ canWrite: true });
    const tab = await browser.open(`${url}cancel-tasks?queue=sms`);
    await tab.click(".primary");
    await shows(tab, "In progress");
    end.resolve(1);
    await shows(tab, "Cancelled 1 task");
    expect(tab.problems).toEqual([]);
  });

  describe("behind a proxy that alternates between two releases", () => {
    test("a count is not continued by the other one, and begins again", async () => {
      const { euros, cents, slowDown } = await openReleases();
      const restore = slowDown();
      const origin = await alternating([await inNode(euros.ops), await inNode(cents.ops)]);
      const tab = await browser.open(`${origin}/ops/objects?class=Invoice&sum=price`);
      await shows(tab, "This is not complete");
      await tab.click(".notice a");
      await shows(tab, "Another release of Invoice began this count");
      expect(await tab.evaluate("document.body.innerText")).not.toContain("Total");
      restore();
      await tab.click("main .button");
      await shows(tab, "Found 120 objects. Total of price: 600\n");
      await tab.evaluate("location.reload()");
      await shows(tab, "Found 120 objects. Total of price: 60,000\n");
      expect(tab.problems).toEqual([expect.stringContaining("409")]);
    });

    test("the page of a long action leads on when it ends", async () => {
      const { euros, cents } = await openReleases();
      await cents.app.enqueue("sms", 1);
      const end = Promise.withResolvers<number>();
      const slow = withMethods(cents.app, { cancelTasks: () => end.promise }, { basePath: "/ops" });
      const origin = await alternating([await inNode(euros.ops), await inNode(slow)]);
      const tab = await browser.open(`${origin}/ops/cancel-tasks?queue=sms`);
      await tab.click(".primary");
      await shows(tab, "This process does not know the action");
      end.resolve(1);
      await shows(tab, "Cancelled 1 task");
      expect(tab.problems).toEqual([]);
    });
  });

  test("the overview refreshes itself, and says when it cannot", async () => {
    const { app, ops } = await openClinic();
    const server = await ops.listen();
    const tab = await browser.open(server.url);
    await app.pauseQueue("sms");
    await shows(tab, "1 problem needs attention");
    expect(tab.problems).toEqual([]);
    await server.close();
    await tab.until('document.querySelector(".stale")');
  });

  test("a page that refreshes outlasts an outage, and asks to sign in after each kind of refusal", async () => {
    const { ops } = await openClinic();
    const signIn: RequestListener = (_request, response) => response.end("<!doctype html><main>Sign in</main>");
    const withStatus =
      (status: number, Location = "/sign-in"): RequestListener =>
      (request, response) =>
        signIn(request, response.writeHead(status, { Location }));
    const refusals: Record<string, RequestListener> = {
      "the dashboard's 401": (request, response) => ops.handle(request, response, undefined),
      "a 403": withStatus(403),
      "a sign-in page in its place": withStatus(200),
      "a redirect to a sign-in page": withStatus(302),
      "a redirect to another origin": withStatus(307, await serve(signIn)),
    };
    // Each has a tab of its own, so that they wait for their refreshes together.
    const visits = Object.entries(refusals).map(async ([name, refusal]) => {
      let answer: RequestListener = (request, response) => ops.handle(request, response, ADA);
      const origin = await serve((request, response) =>
        (request.url === "/sign-in" ? signIn : answer)(request, response),
      );
      const tab = await browser.open(`${origin}/ops/progress?run=unknown`);
      answer = (_request, response) => response.writeHead(502).end("Bad gateway");
      await tab.until('document.querySelector(".stale")');
      answer = refusal;
      await shows(tab, "Sign in", name);
    });
    await Promise.all(visits);
  });

  test("charts fit a phone with legible text, and the policy blocks nothing of them", async () => {
    const { app, ops } = await openClinic();
    const queue = "letters".repeat(9);
    await app.work(queue, () => {});
    await app.Patient.get("5").notify(queue);
    await app.clock.idle();
    const { url } = await ops.listen();
    for (const path of ["", "activity", `activity?kind=task&name=${queue}`]) {
      const tab = await browser.open(url + path, { width: 375 });
      const boxes = await tab.evaluate<{ left: number; right: number; height: number }[]>(
        '[...document.querySelectorAll("svg text, .figures td")].map((one) => one.getBoundingClientRect().toJSON())',
      );
      expect(boxes.length).toBeGreaterThan(10);
      expect(boxes.filter(({ left, right, height }) => left < 0 || right > 375 || height < 12)).toEqual([]);
      expect(await tab.evaluate("document.documentElement.scrollWidth")).toBe(375);
      expect(tab.problems).toEqual([]);
    }
  });

  test("a class's name stays whole beside many indexes on a phone", async () => {
    const { app } = await openClinic();
    const classes = app.classes().map((info) => ({ ...info, indexes: Array(4).fill(info.indexes).flat() }));
    const methods: Partial<typeof app> = { classes: () => classes };
    const { url } = await withMethods(app, methods).listen();
    const tab = await browser.open(url, { width: 375 });
    expect(await tab.evaluate(`document.querySelector('td a[href$="Patient"]').getClientRects().length`)).toBe(1);
  });
});
