import { inspect as show } from "node:util";
import type { Configuration } from "../../raft/entry.ts";
import { isStreamed } from "../../raft/snapshot-info.ts";
import type { BackupHeader } from "../../storage/backup/backup-format.ts";
import type { StoreReport } from "../../storage/inspection/store-report.ts";
import type { InspectedBackup } from "./backup.ts";
import type { Entry } from "./entries.ts";
import type { FoundStores } from "./stores.ts";

/** A store, and what was found in it. */
export interface Inspected {
  readonly peer: string;
  readonly path: string;
  readonly report: StoreReport;
  /** The requested entries; undefined if none were requested. */
  readonly entries: readonly Entry[] | undefined;
  /** Whether `backup --salvage` can copy it, as it can one that is only outdated. */
  readonly isIntact?: boolean;
  /** Whether the system kept it from being read, which says nothing about its content. */
  readonly isUnread?: boolean;
  /** Whether it is unread because its disk does not answer. */
  readonly isSilent?: boolean;
}

type Cluster = Pick<FoundStores, "directory" | "cluster" | "problems">;

/** Writes the report on stores as JSON. {@link StoreReport} describes its fields. */
export function toJson(cluster: Cluster, stores: readonly Inspected[], conclusions: object): string {
  const document = {
    ...cluster,
    stores: stores.map(({ peer, path, report, entries }) => ({
      peer,
      path,
      sound: report.problems.length === 0,
      ...report,
      ...(entries === undefined ? {} : { entries }),
    })),
    ...conclusions,
  };
  return stringify(document);
}

/** Writes the report on a backup as JSON: the backup's header, and whether it is sound. */
export function backupToJson({ file, header, entries, problems }: InspectedBackup): string {
  return stringify({ file, sound: problems.length === 0, ...header, problems, ...(entries && { entries }) });
}

/** Writes a report as one JSON document. */
export function stringify(document: unknown): string {
  return `${JSON.stringify(jsonable(document), undefined, 2)}\n`;
}

/** Replaces values that commands can hold and JSON cannot: bytes become base64, bigints become strings of digits. */
function jsonable(value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  if (Array.isArray(value)) return value.map(jsonable);
  if (typeof value !== "object" || value === null || value instanceof Date) return value;
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, jsonable(inner)]));
}

/** Writes the report on stores as text. */
export function inText({ directory, cluster, problems }: Cluster, stores: readonly Inspected[]): string {
  const head = cluster === undefined ? [] : [`cluster ${cluster} in ${directory}`];
  const paragraphs = [[...head, ...problems.map((problem) => `BROKEN: ${problem}`)], ...stores.map(storeLines)];
  return paragraphs
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.map((line) => `${line}\n`).join(""))
    .join("\n");
}

function storeLines({ peer, path, report, entries, isSilent }: Inspected): string[] {
  const { problems, remarks } = report;
  const lines = [...fields(report), ...problems.map((problem) => ["problem", problem] as const)];
  for (const remark of remarks) lines.push(["remark", remark]);
  const heading = `${peer}: ${isSilent ? "UNKNOWN" : verdict(problems)} (${path})`;
  return [heading, ...lines.map(fieldLine), ...(entries ?? []).map(entryLine)];
}

/** Writes the report on a backup as text. */
export function backupInText({ file, header, entries, problems }: InspectedBackup): string {
  const lines = header === undefined ? [] : backupFields(header);
  for (const problem of problems) lines.push(["problem", problem]);
  return [`backup ${file}: ${verdict(problems)}`, ...lines.map(fieldLine), ...(entries ?? []).map(entryLine)]
    .map((line) => `${line}\n`)
    .join("");
}

function backupFields(header: BackupHeader): Field[] {
  const { flotilla, time, cluster, peers, machine, machineKinds, currentTerm, state, lastIndex } = header;
  const first = (state?.index ?? 1) + 1;
  return [
    ["cluster", cluster],
    ["peers", peers.join(", ")],
    ["made", `${time}, by flotilla ${flotilla}`],
    ...(machine === undefined ? [] : [["machine", machine] as const]),
    ...kindFields(machineKinds),
    ["term", String(currentTerm)],
    [
      "state",
      state === null ? "none" : `after entry ${state.index}; ${state.bytes} bytes, of version ${state.version}`,
    ],
    ["log", lastIndex < first ? "empty" : `entries ${first}..${lastIndex}`],
  ];
}

/** One line of a report. */
export type Field = readonly [name: string, value: string];

/** Indents a field, and aligns its value. */
export function fieldLine([name, value]: Field): string {
  return `  ${name.padEnd(14)} ${value}`;
}

function kindFields(kinds: readonly string[] | undefined): Field[] {
  return kinds === undefined ? [] : [["machine kind", kinds.join(", ")]];
}

/** The word in the heading of a report. */
export function verdict(problems: readonly string[]): string {
  return problems.length === 0 ? "sound" : "BROKEN";
}

function fields(report: StoreReport): Field[] {
  const { identity, format, incarnation, hardState, configuration, log, snapshot, applied, records } = report;
  if (records.good + records.bad === 0) return [];
  const lines: Field[] = [];
  const add = <Value>(name: string, value: Value | undefined, text: (value: Value) => string) =>
    lines.push([name, value === undefined ? "cannot be read" : text(value)]);
  add("store", identity, ({ store, peer }) => `${store} of ${peer}, format ${format ?? "?"}`);
  lines.push(...kindFields(report.machineKinds));
  add("incarnation", incarnation, String);
  add("term", hardState, ({ currentTerm, votedFor }) => `${currentTerm}, voted for ${votedFor ?? "nobody"}`);
  add("configuration", configuration, membersInText);
  for (const change of report.changes)
    lines.push(["change", `entry ${change.index}: ${membersInText(change.configuration)}`]);
  add("log", log, ({ firstIndex, lastIndex, terms, batches, bytes }) => {
    const range = lastIndex < firstIndex ? `empty, after entry ${lastIndex}` : `entries ${firstIndex}..${lastIndex}`;
    const runs = terms.map((run) => `${run.term} from ${run.firstIndex}`).join(", ");
    const size = bytes === undefined ? "" : `; ${bytes} bytes in ${batches} records`;
    return `${range}; terms ${runs || "?"}${size}`;
  });
  lines.push([
    "snapshot",
    snapshot === undefined
      ? "none"
      : `entries 1..${snapshot.index}, the last of term ${snapshot.term}; ` +
        (isStreamed(snapshot)
          ? "the state stands for it"
          : `${snapshot.bytes} bytes in ${snapshot.chunks} chunks, of version ${snapshot.version}`),
  ]);
  if (applied !== undefined) {
    lines.push(["state", `of a durable machine, version ${applied.version}, after entry ${applied.index}`]);
  }
  const unused = records.unused === 0 ? "" : `, ${records.unused} of them in records awaiting removal`;
  lines.push(["checksums", `${records.good} good, ${records.bad} bad${unused}`]);
  return lines;
}

function membersInText({ voters, learners = [], removed = [] }: Configuration): string {
  const others = Object.entries({ learners, removed }).filter(([, ids]) => ids.length > 0);
  return [voters.join(", "), ...others.map(([name, ids]) => `${name} ${ids.join(", ")}`)].join("; ");
}

function entryLine({ index, term, time, kind, session, undecodable, ...entry }: Entry): string {
  const at = time === 0 ? "-".padEnd(24) : new Date(time).toISOString();
  const inSession = session === undefined ? "" : ` (session ${session.id}, ${session.sequence})`;
  const what = undecodable ?? ("command" in entry ? show(entry.command, COMMAND_FORMAT) : "");
  return `  ${String(index).padStart(8)}  term ${term}  ${at}  ${kind}${inSession}  ${what}`.trimEnd();
}

const COMMAND_FORMAT = { depth: 4, breakLength: Number.POSITIVE_INFINITY, compact: true, maxStringLength: 200 };
