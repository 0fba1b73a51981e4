import { randomBytes } from "node:crypto";
import { invariant } from "../../base/errors/errors.ts";
import { parseBatches, sliceBatch } from "../../raft/entry.ts";
import type { BackupPart, OpenBackup } from "../../storage/backup/read-backup.ts";
import { type ArchiveFiles, DamagedFile, readAhead } from "./files.ts";
import { LATEST_FORMAT, type Manifest, type PieceHeader, padded, pieceFile, pieceIn } from "./format.ts";

/** The size of a piece before compression. Each is one request, and is held in memory. */
const PIECE_BYTES = 2 << 20;
/** How many pieces are uploaded or downloaded at once. */
const PIECES_IN_FLIGHT = 4;

/** Uploads the pieces of a base. No reader finds it until a segment or a file in `bases` names its id. */
export class BaseUpload {
  readonly id: string;
  readonly #files: ArchiveFiles;
  readonly #inFlight: Promise<unknown>[] = [];
  #kind: BackupPart["kind"] = "state";
  #buffered: Uint8Array[] = [];
  #bufferedBytes = 0;
  #pieces = 0;
  #bytes = 0;

  /**
   * @param last the number of the archive's last segment.
   * @param until the time until which another writer's retention must spare the pieces.
   * @param prefix hexadecimal digits that precede the random ones of the id.
   */
  constructor(files: ArchiveFiles, last: number, until = 0, prefix = "") {
    this.#files = files;
    this.id = `${padded(last)}-${Math.ceil(until)}-${prefix}${randomBytes(8).toString("hex")}`;
  }

  async add(part: BackupPart): Promise<void> {
    if (part.kind !== this.#kind) await this.#flush();
    this.#kind = part.kind;
    for (const bytes of part.kind === "state" ? [part.data] : part.batches.map(({ bytes }) => bytes)) {
      this.#buffered.push(bytes);
      this.#bufferedBytes += bytes.byteLength;
    }
    if (this.#bufferedBytes >= PIECE_BYTES) await this.#flush();
  }

  /** Uploads the rest, and then the manifest. */
  async finish(facts: Omit<Manifest, "format" | "pieces" | "bytes">): Promise<Manifest> {
    await this.#flush();
    await Promise.all(this.#inFlight);
    const manifest = { ...facts, pieces: this.#pieces, bytes: this.#bytes };
    await this.#files.create(pieceFile(this.id, 0), manifest, [], LATEST_FORMAT);
    return { ...manifest, format: LATEST_FORMAT };
  }

  /** Deletes the pieces of a base that nothing names. Retention deletes those that are left. It never rejects. */
  async discard(): Promise<void> {
    await Promise.allSettled(this.#inFlight);
    const names = Array.from({ length: this.#pieces + 1 }, (_, piece) => pieceFile(this.id, piece));
    await this.#files.delete(names).catch(() => {});
  }

  async #flush(): Promise<void> {
    const payload = this.#buffered;
    if (payload.length === 0) return;
    const header: PieceHeader =
      this.#kind === "log" ? { kind: "log" } : { kind: "state", sizes: payload.map(({ byteLength }) => byteLength) };
    // The id is random, so a piece that exists already is this one.
    const upload = this.#files.create(pieceFile(this.id, ++this.#pieces), header, payload);
    upload.catch(() => {});
    this.#inFlight.push(upload);
    this.#bytes += this.#bufferedBytes;
    [this.#buffered, this.#bufferedBytes] = [[], 0];
    if (this.#inFlight.length >= PIECES_IN_FLIGHT) await this.#inFlight.shift();
  }
}

/**
 * Uploads a backup as a base. A backup may end with entries that are never committed, so its log is cut.
 * @param committed an index that was committed before the backup began, which therefore has that entry.
 * @returns the manifest, and the log's time at the last entry.
 */
export async function uploadBackup(
  upload: BaseUpload,
  { header, parts }: OpenBackup,
  committed: number,
  position: number,
): Promise<{ readonly manifest: Manifest; readonly lastTime: number }> {
  const lastIndex = Math.max(committed, header.state?.index ?? 0);
  invariant(lastIndex <= header.lastIndex, () => `a backup ends at ${header.lastIndex}, with ${committed} committed`);
  let last: { readonly term: number; readonly time: number } = header.state ?? { term: 0, time: 0 };
  for await (const part of parts) {
    if (part.kind === "state") {
      await upload.add(part);
      continue;
    }
    const kept = part.batches.filter(({ firstIndex }) => firstIndex <= lastIndex);
    last = kept.at(-1) ?? last;
    await upload.add({ kind: "log", batches: kept.map((batch) => sliceBatch(batch, batch.firstIndex, lastIndex)) });
    if (kept.length < part.batches.length) break;
  }
  const manifest = await upload.finish({ header: { ...header, lastIndex }, lastTerm: last.term, position });
  return { manifest, lastTime: last.time };
}

/** @throws DamagedFile */
export async function readManifest(files: ArchiveFiles, id: string): Promise<Manifest> {
  const { header, format } = await files.read<Omit<Manifest, "format">>(pieceFile(id, 0));
  return { ...header, format };
}

/** Returns the damage instead of throwing it. */
export function findManifest(files: ArchiveFiles, id: string): Promise<Manifest | DamagedFile> {
  return readManifest(files, id).catch((error) => (error instanceof DamagedFile ? error : Promise.reject(error)));
}

/** Reads the manifest of a base, and checks that its pieces exist, without reading them. */
export async function checkBase(files: ArchiveFiles, id: string): Promise<Manifest | DamagedFile> {
  const present = new Set<string>();
  for await (const piece of files.list("data", pieceIn, id)) {
    if (piece.id !== id) break;
    present.add(piece.file);
  }
  const manifest = await findManifest(files, id);
  if (manifest instanceof DamagedFile) return manifest;
  const names = Array.from({ length: manifest.pieces }, (_, at) => pieceFile(id, at + 1));
  const missing = names.find((name) => !present.has(name));
  return missing === undefined ? manifest : new DamagedFile(`${files.url}/${missing}`, "is missing");
}

/** The state and the log of a base. @throws DamagedFile */
export async function* readBase(files: ArchiveFiles, id: string, { pieces }: Manifest): AsyncGenerator<BackupPart> {
  const read = (piece: number) => files.read<PieceHeader>(pieceFile(id, piece));
  for await (const { header, payload } of readAhead(1, pieces, PIECES_IN_FLIGHT, read)) {
    if (header.kind === "log") {
      yield { kind: "log", batches: parseBatches(payload) };
      continue;
    }
    let offset = 0;
    for (const size of header.sizes) {
      yield { kind: "state", data: payload.subarray(offset, offset + size) };
      offset += size;
    }
  }
}
