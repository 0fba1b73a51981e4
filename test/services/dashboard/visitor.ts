import { setTimeout as sleep } from "node:timers/promises";
import { onTestFinished } from "vitest";
import type { ObjectHandle } from "../../../src/index.ts";
import {
  type Dashboard,
  type DashboardOptions,
  type DashboardUser,
  dashboard,
} from "../../../src/services/dashboard/index.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";
import { Patient } from "./fixtures/clinic.ts";

export const ADA = { name: "ada", canWrite: true };

type Send = (path: string, init?: RequestInit) => Promise<Response>;

const ENTITIES: Record<string, string> = { amp: "&", lt: "<", gt: ">", quot: '"', "#39": "'" };
const decode = (html = "") => html.replace(/&(\w+|#39);/g, (_, name) => ENTITIES[name] ?? "");
const textOf = (html = "") => decode(html.replace(/<\/(td|p|h\d)>/g, " ").replace(/<[^>]*>/g, ""));

/** A page, whose links and forms work as in a browser. */
export interface Visited {
  readonly path: string;
  readonly status: number;
  readonly html: string;
  readonly text: string;
  click(label: string, nth?: number): Promise<Visited>;
  /** @param to where to send the form instead. */
  submit(label: string, values?: Record<string, string>, to?: Send): Promise<Visited>;
}

/** Follows redirects and, unless `isPatient` is false, waits for a long action. */
export async function visit(send: Send, path: string, init?: RequestInit, isPatient = true): Promise<Visited> {
  const response = await send(path, { ...init, redirect: "manual" });
  const html = (await response.text()).replace(/<head>.*<\/head>/s, "");
  const finished = path.includes("/progress?") ? response.headers.get("Refresh")?.replace("0; url=", "") : undefined;
  const next = response.headers.get("Location") ?? finished ?? (isPatient && html.includes("<progress>") && path);
  if (next) {
    if (next === path) await sleep(100);
    return visit(send, next, undefined, isPatient);
  }
  const text = textOf(html);
  const missing = (label: string): never => {
    throw new Error(`no ${JSON.stringify(label)} in: ${text}`);
  };
  return {
    path,
    status: response.status,
    html,
    text,
    click(label, nth = 0) {
      const links = [...html.matchAll(/<a href="([^"]*)"[^>]*>(.*?)<\/a>/gs)].filter(
        (link) => textOf(link[2]) === label,
      );
      return visit(send, decode(links[nth]?.[1] ?? missing(label)), undefined, isPatient);
    },
    submit(label, values = {}, to = send) {
      const forms = [...html.matchAll(/<form method="(\w+)" action="([^"]*)".*?<\/form>/gs)];
      const [form, method, action] = forms.find(([one]) => one.includes(`>${label}</button>`)) ?? missing(label);
      const body = fieldsOf(form, values);
      return method === "get"
        ? visit(to, `${action}?${body}`)
        : visit(to, decode(action), { method: "POST", body }, isPatient);
    },
  };
}

function fieldsOf(form: string, values: Record<string, string>): URLSearchParams {
  const initial = [
    /<input [^>]*name="(\w+)" value="([^"]*)"/g,
    /<textarea name="(\w+)"[^>]*>\n?([^<]*)/g,
    /<select name="(\w+)".*?value="(\w+)" selected/g,
  ].flatMap((pattern) => [...form.matchAll(pattern)]);
  const fields = new URLSearchParams();
  for (const [, name = "", value] of initial)
    fields.set(name, (values[name] ?? decode(value)).replace(/\r\n?|\n/g, "\r\n"));
  return fields;
}

export function senderOf(ops: Dashboard, user: DashboardUser = ADA): Send {
  return (path, init) => ops.fetch(new Request(`http://localhost${path}`, init), user);
}

/** A dashboard of the app, with some of its methods replaced. */
export function withMethods(app: ObjectHandle, methods: Partial<ObjectHandle>, options?: DashboardOptions): Dashboard {
  return dashboard(Object.setPrototypeOf(app, Object.setPrototypeOf(methods, Object.getPrototypeOf(app))), options);
}

/** An app in memory with the patient 5, and its dashboard. `other` leads to one that shares only the app, like another process's. */
export async function openClinic() {
  const logged: unknown[] = [];
  const log = (message: string, fields?: object) =>
    void (message.startsWith("dashboard") && logged.push({ message, ...fields }));
  const app = await openInMemory({ Patient }, { logger: { debug: log, info: log, warn: log, error: log } });
  onTestFinished(() => app.stop());
  await app.Patient.get("5").set({ name: "Grace", phone: "030" });
  const ops = dashboard(app, { basePath: "/ops" });
  const send = senderOf(ops);
  const other = senderOf(dashboard(app, { basePath: "/ops" }));
  return { app, ops, send, other, logged, go: (path: string) => visit(send, `/ops/${path}`) };
}
