import { text } from "node:stream/consumers";
import { Hono } from "hono";
import { expect, test } from "vitest";
import { type Dashboard, dashboard } from "../../../src/services/dashboard/index.ts";
import { express, inExpress, inFastify, inNode, serve } from "./servers.ts";
import { ADA, openClinic, senderOf, visit } from "./visitor.ts";

const EDIT = "/ops/edit?class=Patient&id=5&field=phone";
const BROWSER = { Accept: "text/html,*/*;q=0.8" };
const PAUSE = "/ops/pause?queue=sms&once=1";
const over = (origin: string) => (path: string, init?: RequestInit) => fetch(origin + path, init);

test.each<[string, (ops: Dashboard) => Promise<string>]>([
  ["node:http", inNode],
  ["Express", inExpress],
  ["Express with urlencoded", (ops) => inExpress(ops, express.urlencoded({ extended: false }))],
  ["Express with extended urlencoded", (ops) => inExpress(ops, express.urlencoded({ extended: true }))],
  ["Express with json", (ops) => inExpress(ops, express.json())],
  ["Express with text", (ops) => inExpress(ops, express.text({ type: "*/*" }))],
  ["Express with raw", (ops) => inExpress(ops, express.raw({ type: "*/*" }))],
  ["Fastify", inFastify],
  ["Fastify with formbody", (ops) => inFastify(ops, { hasFormbody: true })],
  ["Fastify with raw requests", (ops) => inFastify(ops, { isRaw: true })],
])("pages and forms work in %s", async (_name, mount) => {
  const { app, ops } = await openClinic();
  const send = over(await mount(ops));
  for (const path of ["/ops", "/ops/", "/ops?a=b"])
    expect((await visit(send, path)).text).toContain("Everything is working");
  const review = await (await visit(send, EDIT)).submit("Review…", { value: "+49 & ü=[1]%" });
  expect((await review.submit("Save")).text).toContain("Saved");
  expect(await app.Patient.fields("5")).toMatchObject({ phone: "+49 & ü=[1]%" });
  expect((await send("/ops/edit/review", { method: "POST", body: new URLSearchParams() })).status).toBe(400);
  expect((await send("/ops/health.json", { method: "HEAD" })).status).toBe(200);
  expect((await send("/ops/nothing")).status).toBe(404);
});

test("it works in Hono, takes its path from Express, and lets a proxy strip the path", async () => {
  const { app, ops } = await openClinic();
  const hono = new Hono().all("/ops/*", ({ req }) => ops.fetch(req.raw, ADA));
  const deep = senderOf(dashboard(app, { basePath: "admin/ops/" }));
  for (const send of [
    async (path: string) => hono.request(path),
    over(await inExpress(dashboard(app))),
    (path: string) => senderOf(ops)(path.replace("/ops", "")),
    (path: string) => deep(path.replace("/admin", "")),
  ])
    expect((await (await visit(send, "/ops")).click("Tasks")).text).toContain("No tasks");
});

test("a form that the app has consumed gets advice, and buttons still work", async () => {
  const { ops } = await openClinic();
  const send = over(await inFastify(ops, { hasFormbody: true, isRaw: true }));
  expect((await (await visit(send, EDIT)).submit("Review…")).text).toContain("instead of request.raw");
  expect((await (await visit(send, PAUSE)).submit("Pause")).text).toContain("Paused");
});

test("a form that a parser keeps elsewhere, as those of Koa do, gets advice that works", async () => {
  const { ops } = await openClinic();
  let followsAdvice = false;
  const origin = await serve(async (request, response) => {
    const body = Object.fromEntries(new URLSearchParams(await text(request)));
    await ops.handle(followsAdvice ? Object.assign(request, { body }) : request, response, ADA);
  });
  const review = async () => (await (await visit(over(origin), EDIT)).submit("Review…", { value: "1" })).text;
  expect(await review()).toContain("With Koa, set ctx.req.body = ctx.request.body");
  followsAdvice = true;
  expect(await review()).toContain("What will change");
});

test("a body has a limit", async () => {
  const { ops, send } = await openClinic();
  for (const to of [send, over(await inNode(ops))]) {
    expect((await (await visit(to, EDIT)).submit("Review…", { value: "x".repeat(2 << 20) })).status).toBe(413);
    expect((await to("/ops")).status).toBe(200);
  }
});

test("it needs a user with a name, and canWrite must be true", async () => {
  const { app, ops } = await openClinic();
  const request = (path: string, method: string, user: unknown) =>
    ops.fetch(new Request(`http://localhost${path}`, { method }), user as never);
  for (const user of [
    undefined,
    null,
    "ada",
    { canWrite: true },
    { name: " " },
    function next() {},
    Promise.resolve(ADA),
  ])
    for (const path of ["/ops", "/ops/health.json", "/ops/nothing"])
      expect((await request(path, "GET", user)).status).toBe(401);
  for (const canWrite of [undefined, false, "true", 1])
    expect((await request(PAUSE, "POST", { name: "bo", canWrite })).status).toBe(403);
  expect((await request(PAUSE, "GET", ADA)).status).toBe(200);
  expect(await app.queues()).toEqual([]);
  const page = await visit(senderOf(ops, { name: "bo" }), "/ops/object?class=Patient&id=5");
  expect(page.text).toContain("Grace");
  expect(page.text).not.toMatch(/Edit|Erase|Call/);
});

test("a monitor without a user gets text", async () => {
  const { ops } = await openClinic();
  const refusal = await senderOf(ops, { name: "" })("/ops/health.json", { headers: BROWSER });
  expect([refusal.status, await refusal.text()]).toEqual([401, expect.stringMatching(/^Sign in first/)]);
});

test.each([
  [{ name: "ada" }, 403, "read-only access"],
  [{ name: "" }, 401, "Sign in first"],
])("a form that %j sends gets a page with a way back", async (user, status, reason) => {
  const { ops } = await openClinic();
  const page = await visit(senderOf(ops, user), PAUSE, { method: "POST", headers: BROWSER });
  expect(page).toMatchObject({ status, text: expect.stringContaining(reason) });
  expect((await page.click("Back to the overview")).path).toBe("/ops/");
});

test.each<[Record<string, string>, number]>([
  [{ "Sec-Fetch-Site": "same-origin", Origin: "https://public.test" }, 303],
  [{ "Sec-Fetch-Site": "same-site", Origin: "http://localhost" }, 403],
  [{ "Sec-Fetch-Site": "cross-site" }, 403],
  [{ Origin: "https://localhost" }, 303],
  [{ Origin: "http://public.test", "X-Forwarded-Host": "public.test:80, inner" }, 303],
  [{ Origin: "http://localhost:81" }, 403],
  [{ Origin: "null" }, 403],
])("a POST with %j gets %i", async (headers, status) => {
  const { app, send } = await openClinic();
  const response = await send(PAUSE, { method: "POST", headers });
  expect(response.status).toBe(status);
  expect(response.headers.get("Content-Security-Policy")).toContain("default-src 'none'");
  expect(await app.queues()).toHaveLength(status === 303 ? 1 : 0);
});

test.each<Record<string, string>>([
  { Host: "ops.test" },
  { Host: "inner:3000", "X-Forwarded-Host": "ops.test" },
  { Host: "ops.test", "X-Forwarded-Port": "8080" },
])("behind a proxy that sends %j, the refusal names the port, and its advice works", async (forwarded) => {
  const { app, send } = await openClinic();
  const headers = { Origin: "http://ops.test:8080", ...forwarded };
  const refusal = await send(PAUSE, { method: "POST", headers });
  expect(refusal.status).toBe(403);
  expect(refusal.headers.get("Content-Type")).toMatch(/^text\/plain/);
  expect(await refusal.text()).toMatch(/from "http:\/\/ops.test:8080" to "ops.test".* with its port/);
  const markup = await visit(send, PAUSE, { method: "POST", headers: { ...headers, ...BROWSER, Origin: "<i>" } });
  expect(markup.text).toContain('from "<i>"');
  expect(markup.html).not.toContain("<i>");
  expect(await app.queues()).toEqual([]);
  for (const name of ["Host", "X-Forwarded-Host"])
    expect((await send(PAUSE, { method: "POST", headers: { ...headers, [name]: "ops.test:8080" } })).status).toBe(303);
});

test("listen serves a secret URL, read-only by default, until the app stops", async () => {
  const { app, ops } = await openClinic();
  const { url } = await ops.listen();
  const { origin, pathname, port } = new URL(url);
  expect((await (await visit(over(origin), pathname)).click("Tasks")).text).toContain("read-only");
  expect((await fetch(`${origin}/tasks`)).status).toBe(403);
  expect((await fetch(`${url}pause?queue=sms&once=1`, { method: "POST" })).status).toBe(403);
  await expect(ops.listen({ port: Number(port) })).rejects.toMatchObject({ code: "EADDRINUSE" });
  await app.stop();
  await expect(fetch(url)).rejects.toThrow();
  await expect(ops.listen()).rejects.toMatchObject({ code: "ERR_STOPPED" });
});

test("mistakes in the options are refused", async () => {
  const { app, ops } = await openClinic();
  expect(() => dashboard(Promise.resolve(app) as never)).toThrow("the awaited result");
  expect(() => dashboard(app, { basepath: "/ops" } as never)).toThrow("did you mean basePath");
  expect(() => dashboard(app, { basePath: "/ops/*" })).toThrow("a path such as");
  await expect(ops.listen({ canWrite: "no" as never })).rejects.toThrow("true or false");
});
