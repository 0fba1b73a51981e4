import type { Reply } from "../client.ts";
import type { Connection, RawCall, Status } from "./connection.ts";
import { MARKER } from "./generator.ts";
import { decodeResponse, encodeRequest } from "./wire.ts";

const METHOD = "Watch/Watch";
const MARKER_ID = "999";

/** What one watcher was sent. How its events are divided into responses is up to the server. */
export interface Transcript {
  readonly created: Reply;
  readonly events: Reply[];
  readonly canceled: Reply[];
}

/**
 * A watch stream that can tell when its watchers have caught up. The answer to a progress request does not show that in etcd 3.4,
 * which sends it at once. So a last watcher reads a put of the marker from the history: by then etcd's pass over the history has
 * begun for the others too, and the event of the next put is queued after all of theirs.
 */
export class Watching {
  readonly #call: RawCall;
  readonly #responses: Reply[] = [];
  #status: Status | undefined;
  #wake = () => {};

  /** @param markerRevision that of the last put of the marker. */
  constructor(connection: Connection, requests: readonly Uint8Array[], markerRevision: number) {
    this.#call = connection.stream(METHOD, (pieces) => {
      this.#responses.push(decodeResponse(METHOD, pieces));
      this.#wake();
    });
    this.#call.ended.then((status) => {
      this.#status = status;
      this.#wake();
    });
    const create_request = { key: MARKER, start_revision: markerRevision, watch_id: Number(MARKER_ID) };
    for (const request of [...requests, encodeRequest(METHOD, { create_request })]) this.#call.send(request);
  }

  /** Resolves when the marker's put at this revision has arrived. */
  marked(revision: number): Promise<void> {
    const isMarker = ({ kv }: Reply) => Number(kv.mod_revision) === revision;
    return this.#until(({ watch_id, events }) => watch_id === MARKER_ID && events.some(isMarker));
  }

  /** Ends the stream after the answer to a progress request. @returns a transcript for each request, up to a revision. */
  async finish(revision: number): Promise<Transcript[]> {
    this.#call.send(encodeRequest(METHOD, { progress_request: {} }));
    await this.#until(({ watch_id, created }) => watch_id === "-1" && !created);
    this.#call.cancel();
    const creations = this.#responses.filter(({ created, watch_id }) => created && watch_id !== MARKER_ID);
    return creations.map((created) => {
      const later = this.#responses.filter((one) => !one.created && one.watch_id === created.watch_id);
      return {
        created,
        events: later.flatMap(({ events }) => events).filter(({ kv }) => kv.mod_revision <= revision),
        // etcd leaves the revision in the header of a cancellation at 0.
        canceled: later.filter(({ canceled }) => canceled).map(({ header: _, ...rest }) => rest),
      };
    });
  }

  async #until(isWanted: (response: Reply) => boolean): Promise<void> {
    while (!this.#responses.some(isWanted)) {
      if (this.#status !== undefined) throw new Error(`the watch stream ended: ${this.#status.text}`);
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }
}
