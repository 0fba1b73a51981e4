import type { TableRecords } from "../lmdb/lmdb-records.ts";
import { decodeRecord } from "../tables/codec.ts";
import { findMeta, metaWrite } from "../tables/layout.ts";
import { BUFFER_FORMAT } from "../tables/opening.ts";
import type { RecordWrite } from "../tables/records.ts";
import { type BufferLimits, ChangeBuffer } from "./change-buffer.ts";

/** The tables in LMDB, with a change buffer in front of `machine`. @throws RaftError `ERR_STORAGE_CORRUPT` */
export function buffered(tables: TableRecords, limits?: BufferLimits): TableRecords {
  const buffer = new ChangeBuffer(tables, limits);
  return {
    ...tables,
    ...buffer.reads,
    freeze() {
      const frozen = tables.freeze();
      return { ...buffer.freezeOver(frozen), release: () => frozen.release() };
    },
    prepare: (writes) => tables.prepare(buffer.prepare(writes)),
    commit: (writes, places) => buffer.commit(writes, (planned) => tables.commit(keepFormat(tables, planned), places)),
  };
}

/** The buffer sets its format with each run. That must not lower a later one. */
function keepFormat(tables: TableRecords, writes: readonly RecordWrite[]): readonly RecordWrite[] {
  const isFormat = ({ table, key }: RecordWrite) => table === "meta" && key === "format";
  const formats = writes.filter(isFormat).map(({ value }) => Number(value && decodeRecord("meta", "format", value)));
  const latest = formats.length === 0 ? 0 : Math.max(findMeta(tables, "format") ?? 0, ...formats);
  return latest > BUFFER_FORMAT ? [...writes.filter((write) => !isFormat(write)), metaWrite("format", latest)] : writes;
}
