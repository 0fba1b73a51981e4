import { randomUUID } from "node:crypto";
import { resolve } from "node:path";
import { restoreInto } from "../../../cluster/backup/make-cluster.ts";
import { parseOptions } from "../../../cluster/options/supervisor-options.ts";
import { pack } from "../../../machine/codec/codec.ts";
import { joinRows } from "../../../machine/codec/rows.ts";
import { MARK } from "../../../machine/durable-content.ts";
import { joinContent } from "../../../machine/snapshot-content.ts";
import type { BackupHeader } from "../../../storage/backup/backup-format.ts";
import type { BackupPart } from "../../../storage/backup/read-backup.ts";
import { wallNow } from "../../../timers.ts";
import { VERSION } from "../../../version.ts";
import { quote } from "../common/limits.ts";
import ObjectStore from "../store/object-store.ts";
import { isRecord } from "../values/references.ts";
import { checkLine } from "./check-line.ts";
import { checkSize } from "./check-size.ts";
import { LineRecords } from "./line-records.ts";
import type { HeaderLine, Line } from "./lines.ts";
import { badLine, LONG_LINE_BYTES, type TextLine, textLines } from "./text-lines.ts";

/** About how many bytes of records are stored at a time. */
const CHUNK_BYTES = 64 << 10;

const HEADER = 'the header of an export, which has "type":"flotilla-objects"';
const ONE_OBJECT = "Each line must be one whole JSON object, as jq -c writes it";

export interface ImportOptions {
  /** The peers of the new cluster. Default: those in the header. */
  readonly peers: readonly string[] | undefined;
  readonly signal: AbortSignal;
  /** Called for each line after the header that was accepted. */
  readonly onLine: (line: Line) => void;
}

/**
 * Creates a cluster from an export. The lines become the state of a backup, which is restored as it is produced. So if
 * this fails or the process dies, no cluster exists.
 * @throws RaftError `ERR_INVALID_OPTION` with the number of a bad line; and as `restore` does.
 */
export async function importLines(
  source: AsyncIterable<Uint8Array>,
  directory: string,
  options: ImportOptions,
): Promise<void> {
  const lines = textLines(source, whyNotLong);
  const { value: first } = await lines.next();
  if (first === undefined) throw badLine(1, "the export is empty");
  const header = inLine(first, parseHeader);
  const parts = stateOf(
    lines,
    first[0],
    inLine(first, () => new LineRecords(header)),
    options,
  );
  await restoreInto(resolve(directory), { header: backupHeader(header), parts }, options.peers, options.signal);
}

/** Only the line of a record can be long. It has no smaller limit than a string, since the object of `replicate` has none. */
function whyNotLong(beginning: string, isFirst: boolean): string | undefined {
  if (!isFirst && beginning.startsWith("{")) return undefined;
  const found = `more than ${LONG_LINE_BYTES} bytes that begin with ${quote(beginning.slice(0, 40))}`;
  return `expected ${isFirst ? HEADER : "a JSON object"}, got ${found}. ${ONE_OBJECT}`;
}

function parseHeader(text: string): HeaderLine {
  const json = parse(text);
  if (!isRecord(json) || json.type !== "flotilla-objects") {
    throw new Error(`expected ${HEADER}`);
  }
  const header = checkLine(json) as HeaderLine;
  for (const peers of [header.peers, header.began ?? header.peers]) parseOptions({ peers });
  return header;
}

/** The size of the state is unknown yet, and a restore counts it. */
function backupHeader({ peers, began }: HeaderLine): BackupHeader {
  const time = wallNow();
  const state = { index: 2, term: 1, time, version: new ObjectStore().version, bytes: 0 };
  const origin = { flotilla: VERSION, time: new Date(time).toISOString(), cluster: randomUUID(), peers, began };
  return { ...origin, machineKinds: ["objects"], currentTerm: state.term, state, lastIndex: state.index };
}

/** The snapshot of a durable state without sessions; see `snapshotOf`, which cannot await its records. */
async function* stateOf(
  lines: AsyncIterable<TextLine>,
  headerNumber: number,
  records: LineRecords,
  { signal, onLine }: ImportOptions,
): AsyncGenerator<BackupPart> {
  const part = (chunks: Iterable<Uint8Array>) => ({ kind: "state", data: Buffer.concat([...chunks]) }) as const;
  yield part(joinContent({ count: 0, records: [] }, joinRows([pack(MARK)])));
  let rows: Uint8Array[] = [];
  let [bytes, count, last] = [0, 0, headerNumber];
  const add = (text: string) => {
    const line = checkLine(parse(text));
    checkSize(line, text.length);
    for (const [key, value] of records.add(line)) {
      const row = pack([key, pack(value)]);
      rows.push(row);
      bytes += row.byteLength;
      count++;
    }
    onLine(line);
  };
  for await (const line of lines) {
    signal.throwIfAborted();
    inLine(line, add);
    [last] = line;
    if (bytes < CHUNK_BYTES) continue;
    for (const chunk of joinRows(rows)) yield part([chunk]);
    [rows, bytes] = [[], 0];
  }
  if (!records.hasEnded) throw badLine(last, 'the export is truncated: the line {"type":"end"} does not follow');
  yield part(joinRows([...rows, pack(count)]));
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(`invalid JSON: ${(error as Error).message}. ${ONE_OBJECT}; a last line may be truncated`);
  }
}

function inLine<Result>([number, text]: TextLine, read: (text: string) => Result): Result {
  try {
    return read(text);
  } catch (error) {
    throw badLine(number, (error as Error).message);
  }
}
