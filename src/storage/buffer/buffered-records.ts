import type { TableRecords } from "../lmdb/lmdb-records.ts";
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
    commit: (writes, places) => buffer.commit(writes, (planned) => tables.commit(planned, places)),
  };
}
