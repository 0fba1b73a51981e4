import type { Socket } from "node:net";
import { forgetAbort, whenAborted } from "../../base/abort.ts";
import { deferred } from "../../base/deferred.ts";
import { fromErrorData } from "../../base/error-data.ts";
import { RaftError } from "../../base/errors.ts";
import { type ArchiveAnswer, type AskArchiver, noArchive } from "../../client/archived.ts";
import { writeFrame } from "./frames.ts";
import type { ArchiveReply, Welcome } from "./messages.ts";

/** The calls of `archived` that an attached process has sent to one owner. */
export class ArchiveRequests {
  readonly #socket: Socket;
  readonly #archives: Welcome["archives"];
  readonly #isReadOnly: boolean;
  readonly #pending = new Map<number, ReturnType<typeof deferred<ArchiveAnswer>>>();
  #count = 0;
  #isClosed = false;

  constructor(socket: Socket, { archives }: Welcome, isReadOnly: boolean) {
    this.#socket = socket;
    this.#archives = archives;
    this.#isReadOnly = isReadOnly;
  }

  /** Rejects with `ERR_STOPPED` if the owner ends first. */
  readonly ask: AskArchiver = async (remainingMs, signal, onlyIfBehind) => {
    if (this.#isClosed) throw ownerEnded();
    if (!this.#archives) throw noArchive(withoutArchive(this.#archives));
    const id = ++this.#count;
    const answer = deferred<ArchiveAnswer>();
    const cancel = () => writeFrame(this.#socket, { kind: "cancel-archived", id });
    this.#pending.set(id, answer);
    writeFrame(this.#socket, {
      kind: "archived",
      id,
      timeoutMs: remainingMs(),
      onlyIfBehind,
      isReadOnly: this.#isReadOnly,
    });
    whenAborted(signal, cancel);
    try {
      return await answer.promise;
    } finally {
      forgetAbort(signal, cancel);
      this.#pending.delete(id);
    }
  };

  receive({ id, outcome }: ArchiveReply): void {
    if ("code" in outcome) this.#pending.get(id)?.reject(fromErrorData(outcome));
    else this.#pending.get(id)?.resolve(outcome);
  }

  /** The owner is gone. */
  close(): void {
    this.#isClosed = true;
    for (const { reject } of this.#pending.values()) reject(ownerEnded());
  }
}

/** Why an owner does not archive, and what to do. */
export function withoutArchive(archives: false | undefined): string {
  return archives === false
    ? "the process that owns the directory was started without the option archive; restart it with that option"
    : "the process that owns the directory runs a version of flotilla without archives; restart it with this one";
}

function ownerEnded(): RaftError {
  return new RaftError("ERR_STOPPED", "the owner has ended");
}
