import { errorOf } from "../errors.ts";
import type { Member } from "../member/member.ts";
import { EMPTY } from "../proto/protobuf-fields.ts";
import { type HttpResponse, jsonResponse, textResponse } from "./responses.ts";

/* The health endpoints of etcd 3.5. */

/** Resolves with the reason for the failure, or with undefined if the check passes. */
type Check = (member: Member) => Promise<string | undefined>;

const CHECKS = {
  data_corruption: async ({ alarms }) => (alarms.get("CORRUPT").length > 0 ? "alarm activated: CORRUPT" : undefined),
  serializable_read: (member) => failureOf(member.revision()),
  linearizable_read: (member) => failureOf(member.query("Status", EMPTY, null)),
} satisfies Record<string, Check>;

type CheckName = keyof typeof CHECKS;

const PROBES: Readonly<Record<string, readonly CheckName[]>> = {
  "/livez": ["serializable_read"],
  "/readyz": ["data_corruption", "serializable_read", "linearizable_read"],
};

/** Serves a GET request. */
export type Page = (member: Member, query: URLSearchParams) => Promise<HttpResponse>;

/** `/health`, `/livez`, `/readyz`, and a path below the last two for each of their checks. */
export function probePages(): Map<string, Page> {
  const pages = new Map<string, Page>([["/health", health]]);
  for (const [path, names] of Object.entries(PROBES)) {
    pages.set(path, (member, query) => {
      const included = names.filter((name) => !query.getAll("exclude").includes(name));
      return probe(member, query, included);
    });
    for (const name of names) pages.set(`${path}/${name}`, (member, query) => probe(member, query, [name]));
  }
  return pages;
}

async function probe(member: Member, query: URLSearchParams, names: readonly CheckName[]): Promise<HttpResponse> {
  const failures = await Promise.all(names.map((name) => CHECKS[name](member)));
  const report = names
    .map((name, at) => (failures[at] === undefined ? `[+]${name} ok\n` : `[-]${name} failed: ${failures[at]}\n`))
    .join("");
  if (failures.some((failure) => failure !== undefined)) return textResponse(503, `${report}\n`);
  return textResponse(200, `${query.has("verbose") ? report : ""}ok\n`);
}

async function health(member: Member, query: URLSearchParams): Promise<HttpResponse> {
  const reason = await unhealthyReason(member, query.getAll("exclude"), query.get("serializable") === "true");
  return reason === undefined ? jsonResponse(200, { health: "true" }) : jsonResponse(503, { health: "false", reason });
}

async function unhealthyReason(
  member: Member,
  excluded: string[],
  isSerializable: boolean,
): Promise<string | undefined> {
  const active = member.alarms.get("NONE").find(({ alarm }) => !excluded.includes(alarm));
  if (active !== undefined) return `ALARM ${active.alarm}`;
  if (!isSerializable && !(await member.hasLeader())) return "RAFT NO LEADER";
  const failure = await CHECKS[isSerializable ? "serializable_read" : "linearizable_read"](member);
  return failure && `RANGE ERROR:${failure}`;
}

function failureOf(read: Promise<unknown>): Promise<string | undefined> {
  return read.then(
    () => undefined,
    (error: unknown) => errorOf(error).message,
  );
}
