import { expect, test } from "vitest";
import { open, replicate } from "../../../src/index.ts";
import { dashboard } from "../../../src/services/dashboard/index.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { senderOf, visit } from "./visitor.ts";

class Counter {
  count = 0;
  add() {
    this.count++;
  }
}

const logger = { debug() {}, info() {}, warn() {}, error() {} };

test("the result of replicate has a dashboard, which answers without a majority", async () => {
  await using app = await replicate(Counter, { logger });
  await app.enqueue("sms", "hello");
  const send = senderOf(dashboard(app));
  const tasks = await (await visit(send, "/")).click("sms");
  expect(tasks.text).not.toContain("Objects");
  expect((await (await tasks.click("Cancel…")).submit("Cancel 1 task")).text).toContain("Cancelled 1 task");
  for (const id of ["p1", "p2"]) await app.supervisor.peer(id).stop();
  const pages = await Promise.all(["/", "/health.json", "/tasks"].map((path) => visit(send, path)));
  expect(pages).toMatchObject([
    { text: expect.stringContaining("The service is failing") },
    { status: 503 },
    { status: 503 },
  ]);
});

test("files are purged, and a read-only app refuses actions", async () => {
  const options = { directory: await temporaryFolder(), logger };
  {
    await using app = await open({ Counter }, options);
    await app.Counter.get("1").add();
    expect((await visit(senderOf(dashboard(app)), "/activity")).text).toContain("Counter.add method");
    expect((await (await visit(senderOf(dashboard(app)), "/purge")).submit("Purge")).text).toContain(
      "The purge is done",
    );
  }
  await using app = await open({ Counter }, { ...options, readOnly: true });
  const page = await visit(senderOf(dashboard(app)), "/object?class=Counter&id=1");
  expect(page.text).toContain("count 1");
  expect(page.html).not.toContain('role="alert"');
  expect((await (await page.click("Erase…")).submit("Erase")).status).toBe(403);
});
