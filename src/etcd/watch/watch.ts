import { clearInterval, setInterval } from "../../timers.ts";
import type { Tokens } from "../auth/tokens.ts";
import { type Code, type EtcdError, errorOf } from "../errors.ts";
import type { Member } from "../member/member.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { KeyRange } from "../store/key-index.ts";
import type { Call, Method } from "../transport/call.ts";
import type { Changes, Watcher } from "./feed.ts";

/** The most bytes of a response beside its events. */
const HEADER_BYTES = 128;
/** The codes of errors that refuse one watcher. After any other error the whole call ends. */
const ABOUT_USERS: readonly Code[] = ["PERMISSION_DENIED", "INVALID_ARGUMENT", "UNAUTHENTICATED"];
/** The watch id of a response that belongs to no watcher, or to all of a call. */
const NO_WATCHER = -1;

/** The method Watch. One call may have any number of watchers. */
export function watchMethod(member: Member, tokens: Tokens): Method {
  return (call) => {
    const watch = new Watch(member, tokens, call);
    return {
      onMessage: (message) => watch.take(decode("WatchRequest", message)),
      onClose: () => watch.close(),
    };
  };
}

/** The watchers of one call. */
class Watch {
  readonly member: Member;
  readonly call: Call;
  readonly #tokens: Tokens;
  readonly #watchers = new Map<number, RangeWatcher>();
  #nextId = 0;
  #requests: Message<"WatchRequest">[] = [];
  #isBusy = false;
  #isClosed = false;
  readonly #timer: NodeJS.Timeout;

  constructor(member: Member, tokens: Tokens, call: Call) {
    this.member = member;
    this.#tokens = tokens;
    this.call = call;
    const notify = () => {
      for (const watcher of this.#watchers.values()) watcher.notifyProgress();
    };
    this.#timer = setInterval(notify, member.limits.watchProgressNotifyMs).unref();
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
    for (const watch_id of this.#watchers.keys()) this.remove(watch_id);
  }

  remove(watch_id: number): void {
    this.#watchers.get(watch_id)?.close();
    this.#watchers.delete(watch_id);
  }

  /** Answers requests in their order, by which clients know what an answer belongs to. */
  async take(request: Message<"WatchRequest">): Promise<void> {
    this.#requests.push(request);
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      while (this.#requests.length > 0) {
        const requests = this.#requests;
        this.#requests = [];
        const revisions = await Promise.all(requests.map((one) => this.#revisionFor(one)));
        // The client may have gone away meanwhile.
        if (this.#isClosed) return;
        for (const [at, one] of requests.entries()) this.#answer(one, revisions[at] ?? 0);
      }
    } catch (error) {
      this.call.end(errorOf(error));
    }
    this.#isBusy = false;
  }

  /** The present revision, or why the client may not watch these keys. */
  async #revisionFor({ create_request }: Message<"WatchRequest">): Promise<number | EtcdError> {
    if (create_request === undefined) return this.member.revision();
    const { headers, commonName } = this.call;
    try {
      return await this.member.revision(keysOf(create_request), this.#tokens.userOf(headers, commonName));
    } catch (error) {
      const refused = errorOf(error);
      if (ABOUT_USERS.includes(refused.code)) return refused;
      throw error;
    }
  }

  #answer(request: Message<"WatchRequest">, revision: number | EtcdError): void {
    const { create_request, cancel_request, progress_request } = request;
    if (typeof revision === "object")
      this.#refuse(`rpc error: code = ${nameOf(revision.code)} desc = ${revision.message}`);
    else if (create_request !== undefined) this.#create(create_request, revision);
    else if (cancel_request !== undefined) this.#cancel(cancel_request.watch_id, revision);
    else if (progress_request !== undefined) this.#tellProgress(revision);
  }

  #refuse(cancel_reason: string, revision?: number): void {
    this.send({ watch_id: NO_WATCHER, created: true, canceled: true, cancel_reason }, revision);
  }

  send(response: Fields<"WatchResponse">, revision?: number): void {
    this.call.send(encode("WatchResponse", { ...response, header: this.member.header(revision) }));
  }

  #create(request: Message<"WatchCreateRequest">, revision: number): void {
    const reason = this.#reasonAgainst(request);
    if (reason !== undefined) {
      this.#refuse(reason, revision);
      return;
    }
    const watch_id = request.watch_id === 0 ? this.#newId() : request.watch_id;
    this.send({ watch_id, created: true }, revision);
    const start_revision = request.start_revision > 0 ? request.start_revision : revision + 1;
    const watcher = new RangeWatcher(this, { ...request, ...keysOf(request), watch_id, start_revision });
    this.#watchers.set(watch_id, watcher);
    watcher.follow(revision);
  }

  /** No id is used again, since the client may still cancel the watcher that had it. */
  #newId(): number {
    while (this.#watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #reasonAgainst(request: Message<"WatchCreateRequest">): string | undefined {
    const { watch_id } = request;
    const { key, range_end } = keysOf(request);
    if (range_end !== "" && range_end !== "\0" && key >= range_end) return "mvcc: watcher range is empty";
    const { feed, limits } = this.member;
    if (feed.size >= limits.maxWatchers) return `flotilla: there are ${limits.maxWatchers} watchers already`;
    const isTaken = watch_id !== 0 && this.#watchers.has(watch_id);
    return isTaken ? "mvcc: duplicate watch ID provided on the WatchStream" : undefined;
  }

  #cancel(watch_id: number, revision: number): void {
    if (!this.#watchers.has(watch_id)) return;
    this.remove(watch_id);
    this.send({ watch_id, canceled: true }, revision);
  }

  /** Tells the client that it has all events up to a revision, as soon as that is true. */
  async #tellProgress(revision: number): Promise<void> {
    await Promise.all([...this.#watchers.values()].map(({ followed }) => followed));
    await this.member.feed.reached(revision);
    this.send({ watch_id: NO_WATCHER }, revision);
  }
}

/** A watch without a key is one of all keys from the first on. */
function keysOf({ key, range_end }: KeyRange): KeyRange {
  return { key: key === "" ? "\0" : key, range_end };
}

/** The name of a status code as Go writes it: clients compare the whole text. */
function nameOf(code: Code): string {
  return code.toLowerCase().replace(/(?:^|_)(\w)/g, (_, letter: string) => letter.toUpperCase());
}

/** Watches a range of keys. It reads the changes up to the present from the history, and gets further ones from the feed. */
class RangeWatcher implements Watcher {
  readonly key: string;
  readonly range_end: string;
  readonly prev_kv: boolean;
  next: number;
  /** Resolves when it gets its changes from the feed. */
  followed: Promise<void> = Promise.resolve();
  readonly #watch: Watch;
  readonly #request: Message<"WatchCreateRequest">;
  #isClosed = false;
  /** Whether it has sent events since the last turn of progress notifications. These are only for quiet watchers. */
  #hasSent = false;

  constructor(watch: Watch, request: Message<"WatchCreateRequest">) {
    this.#watch = watch;
    this.#request = request;
    this.key = request.key;
    this.range_end = request.range_end;
    this.prev_kv = request.prev_kv;
    this.next = request.start_revision;
  }

  /** @param revision one that the peer has reached. */
  follow(revision: number): void {
    this.followed = this.#follow(revision);
  }

  async #follow(revision: number): Promise<void> {
    const { member, call } = this.#watch;
    for (;;) {
      while (!this.#isClosed && call.isCongested) await call.drained();
      if (this.#isClosed || member.feed.add(this, revision)) return;
      const changes = await member.changes({ ...this.#request, start_revision: this.next });
      if (changes !== undefined && !this.#isClosed) this.#send(changes);
    }
  }

  tell(changes: Changes): void {
    if (!this.#watch.call.isCongested) {
      this.#send(changes);
      return;
    }
    this.#watch.member.feed.remove(this);
    this.next = changes.events[0]?.kv?.mod_revision ?? this.next;
    this.follow(changes.revision);
  }

  notifyProgress(): void {
    const { feed } = this.#watch.member;
    const isDue = this.#request.progress_notify && !this.#hasSent && feed.has(this);
    this.#hasSent = false;
    if (isDue) this.#watch.send({ watch_id: this.#request.watch_id }, feed.revision);
  }

  close(): void {
    this.#isClosed = true;
    this.#watch.member.feed.remove(this);
  }

  #send({ events, revision, compact_revision }: Changes): void {
    const { watch_id, filters, fragment } = this.#request;
    if (compact_revision > this.next) {
      this.#watch.send({ watch_id, canceled: true, compact_revision }, revision);
      this.#watch.remove(watch_id);
      return;
    }
    this.next = Math.max(this.next, revision + 1);
    const wanted = events.filter(({ type }) => !filters.includes(type === "PUT" ? "NOPUT" : "NODELETE"));
    if (wanted.length === 0) return;
    this.#hasSent = true;
    const [only] = wanted;
    if (wanted.length === 1 && only !== undefined && !fragment) {
      const { member, call } = this.#watch;
      const shared = responseOf(only, this.prev_kv, member.header(revision));
      call.send(Buffer.concat([encode("WatchResponse", { watch_id }), shared]));
      return;
    }
    const encoded = wanted.map((event) => encode("Event", asWanted(event, this.prev_kv)));
    const parts = fragment ? partsOf(encoded, this.#watch.member.limits.maxRequestBytes - HEADER_BYTES) : [encoded];
    for (const part of parts) this.#watch.send({ watch_id, events: part, fragment: part !== parts.at(-1) }, revision);
  }
}

/** The responses with one event, but for their watch ids: all watchers of a key are sent the same. First without, then with the previous value. */
const responses = [new WeakMap<object, Uint8Array>(), new WeakMap<object, Uint8Array>()] as const;

function responseOf(event: Message<"Event">, withPrevious: boolean, header: Uint8Array): Uint8Array {
  const known = responses[withPrevious ? 1 : 0];
  const response = known.get(event) ?? encode("WatchResponse", { header, events: [asWanted(event, withPrevious)] });
  known.set(event, response);
  return response;
}

function asWanted(event: Message<"Event">, withPrevious: boolean): Fields<"Event"> {
  return withPrevious ? event : { type: event.type, kv: event.kv };
}

/** Divides events so that those of a part are not longer than a request may be, unless it is one alone. */
function partsOf(events: readonly Uint8Array[], maxBytes: number): Uint8Array[][] {
  const parts: Uint8Array[][] = [[]];
  let bytes = 0;
  for (const event of events) {
    bytes += event.length;
    if (bytes > maxBytes && bytes > event.length) {
      parts.push([]);
      bytes = event.length;
    }
    parts.at(-1)?.push(event);
  }
  return parts;
}
