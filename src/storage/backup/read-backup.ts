import { getUint32 } from "../../base/bytes/bytes.ts";
import { BATCH_HEADER_BYTES, type Batch, parseBatches } from "../../raft/entry.ts";
import { corrupt } from "../tables/codec.ts";
import { type BackupHeader, readBlocks } from "./backup-format.ts";

/** What follows the header of a backup: first the bytes of the state, and then the log. */
export type BackupPart =
  { readonly kind: "state"; readonly data: Uint8Array } | { readonly kind: "log"; readonly batches: readonly Batch[] };

/** A backup whose header was read. */
export interface OpenBackup {
  /** In a backup from an archive, the fields that describe its end change while the parts are read. */
  readonly header: BackupHeader;
  /** The rest of the backup. Each part is verified as it is read. Can be iterated only once. */
  readonly parts: AsyncIterable<BackupPart>;
}

/**
 * Reads the header of a backup. The caller must close the source.
 * @throws RaftError `ERR_STORAGE_CORRUPT`, which says what is wrong and where; `ERR_STORAGE_LOST` if the backup has a
 * newer format; any error from the source. Iterating `parts` throws the same errors.
 */
export async function openBackup(source: AsyncIterable<Uint8Array>): Promise<OpenBackup> {
  const blocks = readBlocks(source);
  const first = await blocks.next();
  if (first.done || first.value.kind !== "header") throw corrupt("the backup does not begin with a header");
  const header = JSON.parse(new TextDecoder().decode(first.value.data)) as BackupHeader;
  return { header, parts: partsOf(header, blocks) };
}

async function* partsOf(
  { state, lastIndex }: BackupHeader,
  blocks: ReturnType<typeof readBlocks>,
): AsyncGenerator<BackupPart, void> {
  let next = (state?.index ?? 1) + 1;
  let stateBytes = 0;
  const log = new BatchAssembler();
  for await (const { kind, data } of blocks) {
    if (kind === "state") {
      stateBytes += data.byteLength;
      yield { kind, data };
      continue;
    }
    const batches = log.add(data);
    for (const { firstIndex, lastIndex: last } of batches) {
      if (firstIndex !== next) throw corrupt(`the backup has entry ${firstIndex} where ${next} should be`);
      next = last + 1;
    }
    if (batches.length > 0) yield { kind: "log", batches };
  }
  const expected = state?.bytes ?? 0;
  if (stateBytes !== expected)
    throw corrupt(`the backup has ${stateBytes} bytes of state, but its header says ${expected}`);
  if (next !== lastIndex + 1) throw corrupt(`the backup ends with entry ${next - 1}, but its header says ${lastIndex}`);
}

/** The offset of the length field in a batch's header. */
const BYTE_LENGTH_AT = 4;

/** Reassembles batches whose bytes arrive in pieces. */
class BatchAssembler {
  #pieces: Uint8Array[] = [];
  #pieceBytes = 0;
  /** How many bytes are necessary before another batch can be complete. */
  #neededBytes = BATCH_HEADER_BYTES;

  /** Adds bytes. @returns the batches that are complete now. The caller may change their bytes. */
  add(piece: Uint8Array): Batch[] {
    this.#pieces.push(piece);
    this.#pieceBytes += piece.byteLength;
    if (this.#pieceBytes < this.#neededBytes) return [];
    const bytes = this.#pieces.length === 1 ? piece : Buffer.concat(this.#pieces);
    let end = 0;
    this.#neededBytes = BATCH_HEADER_BYTES;
    while (bytes.byteLength - end >= this.#neededBytes) {
      const byteLength = getUint32(bytes, end + BYTE_LENGTH_AT);
      if (byteLength < BATCH_HEADER_BYTES) throw corrupt(`the backup has a batch of ${byteLength} bytes`);
      if (end + byteLength > bytes.byteLength) {
        this.#neededBytes = byteLength;
        break;
      }
      end += byteLength;
    }
    this.#pieces = [bytes.subarray(end)];
    this.#pieceBytes = bytes.byteLength - end;
    return parseBatches(bytes, 0, end);
  }
}
