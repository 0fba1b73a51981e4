import { clearInterval, setInterval } from "../../../timers.ts";
import type { Tokens } from "../auth/tokens.ts";
import { type Code, EtcdError, errorOf } from "../errors.ts";
import type { Member, Revisions } from "../member/member.ts";
import type { Fields, Message } from "../proto/messages.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { Method, RpcCall } from "../transport/call.ts";
import { type Interest, interestOf } from "./interest.ts";
import { CallWatcher, type WatchCall } from "./watcher.ts";

/** The error codes that refuse only one watcher. Any other error ends the whole call. */
const ABOUT_USERS: readonly Code[] = ["PERMISSION_DENIED", "INVALID_ARGUMENT", "UNAUTHENTICATED"];
/** The watch id of a response that belongs to no watcher, or to all of a call. */
const NO_WATCHER = BigInt.asUintN(64, -1n);
/** A watcher whose keys are longer than this counts as several watchers, which bounds their total memory. */
const KEY_BYTES_PER_WATCHER = 256;

type CreateRequest = Message<"WatchCreateRequest">;

/** The Watch method. One call may have any number of watchers. */
export function watchMethod(member: Member, tokens: Tokens): Method {
  const load = { watchers: 0 };
  return (call) => {
    const watch = new Watch(member, tokens, call, load);
    return {
      onMessage: (message) => watch.take(decode("WatchRequest", message)),
      onClose: () => watch.close(),
    };
  };
}

/** The watchers of one call. */
class Watch implements WatchCall {
  readonly member: Member;
  readonly call: RpcCall;
  sentRevision = 0;
  readonly #tokens: Tokens;
  /** The count for `maxWatchers`, shared by all calls at the member. */
  readonly #load: { watchers: number };
  readonly #watchers = new Map<bigint, CallWatcher>();
  readonly #end = new AbortController();
  readonly #timer: NodeJS.Timeout;
  #nextId = 0n;
  #created = 0;
  /** Resolves when all requests so far have been processed. */
  #taken: Promise<unknown> = Promise.resolve();
  #drained: Promise<void> | undefined;
  /** The progress requests that wait for the same revision. */
  #progress: { readonly revision: number; readonly reached: Promise<void> } | undefined;

  constructor(member: Member, tokens: Tokens, call: RpcCall, load: { watchers: number }) {
    this.member = member;
    this.#tokens = tokens;
    this.call = call;
    this.#load = load;
    const notify = () => {
      for (const watcher of this.#watchers.values()) watcher.notifyProgress();
    };
    this.#timer = setInterval(notify, member.limits.watchProgressNotifyMs).unref();
  }

  get signal(): AbortSignal {
    return this.#end.signal;
  }

  drained(): Promise<void> {
    this.#drained ??= this.call.drained().then(() => {
      this.#drained = undefined;
    });
    return this.#drained;
  }

  close(): void {
    this.#end.abort();
    clearInterval(this.#timer);
    for (const watch_id of this.#watchers.keys()) this.remove(watch_id);
    this.member.feed.settle();
  }

  remove(watch_id: bigint): void {
    const watcher = this.#watchers.get(watch_id);
    if (watcher === undefined) return;
    this.member.feed.remove(watcher);
    this.#load.watchers -= weightOf(watcher.interest);
    this.#watchers.delete(watch_id);
  }

  send(response: Fields<"WatchResponse">, revision?: number): void {
    this.call.send(encode("WatchResponse", { ...response, header: this.member.header(revision) }));
  }

  /** Answers requests in order, which is how clients match responses to them. Resolves when this one is answered. */
  async take(request: Message<"WatchRequest">): Promise<void> {
    // A compaction that follows the peer's response must wait for the new watcher.
    const inFlight = this.member.holds.enter();
    const taken = Promise.all([this.#revisionsFor(request), this.#taken]);
    this.#taken = taken.catch(() => {}).then(() => {});
    let answered: Promise<void> | undefined;
    try {
      const [revisions] = await taken;
      if (!this.signal.aborted) answered = this.#answer(request, revisions);
    } catch (error) {
      this.call.end(errorOf(error));
    }
    inFlight.count--;
    await answered;
  }

  /** The peer's revisions, or why the client may not watch these keys. */
  async #revisionsFor({ create_request }: Message<"WatchRequest">): Promise<Revisions | EtcdError> {
    if (create_request === undefined) return this.member.revisions();
    const { key, range_end } = interestOf(create_request, 0);
    try {
      return await this.member.revisions(
        { key, range_end },
        this.#tokens.userOf(this.call.headers, this.call.commonName),
      );
    } catch (error) {
      const refused = errorOf(error);
      if (ABOUT_USERS.includes(refused.code)) return refused;
      throw error;
    }
  }

  /** @returns a promise if the response is sent later, possibly out of order. */
  #answer(request: Message<"WatchRequest">, revisions: Revisions | EtcdError): Promise<void> | undefined {
    const { create_request, cancel_request, progress_request } = request;
    if (revisions instanceof EtcdError) {
      this.#refuse(`rpc error: code = ${nameOf(revisions.code)} desc = ${revisions.message}`);
    } else if (create_request !== undefined) this.#create(create_request, revisions);
    else if (cancel_request !== undefined) this.#cancel(cancel_request.watch_id, revisions.current);
    else if (progress_request !== undefined) return this.#notifyProgress(revisions.current);
    return undefined;
  }

  #refuse(cancel_reason: string, revision?: number): void {
    this.send({ watch_id: NO_WATCHER, created: true, canceled: true, cancel_reason }, revision);
  }

  #create(request: CreateRequest, { current, compacted }: Revisions): void {
    const interest = interestOf(request, this.member.limits.maxRequestBytes);
    const reason = this.#reasonAgainst(request, interest);
    if (reason !== undefined) {
      this.#refuse(reason, current);
      return;
    }
    const watch_id = request.watch_id === 0n ? this.#newId() : request.watch_id;
    this.send({ watch_id, created: true }, current);
    const start_revision = request.start_revision || current + 1;
    if (start_revision < compacted) {
      this.send({ watch_id, canceled: true, compact_revision: compacted }, current);
      return;
    }
    const { progress_notify } = request;
    const watcher = new CallWatcher(this, { watch_id, interest, start_revision, progress_notify, compacted });
    this.#watchers.set(watch_id, watcher);
    this.#load.watchers += weightOf(interest);
    this.#created++;
    this.#progress = undefined;
    this.member.feed.add(watcher, current);
  }

  /** Ids are never reused, since the client may still cancel the watcher that had one. */
  #newId(): bigint {
    while (this.#watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #reasonAgainst({ watch_id, start_revision }: CreateRequest, interest: Interest): string | undefined {
    const { key, range_end } = interest;
    if (start_revision < 0) return "etcdserver: mvcc: required revision has been compacted";
    if (range_end !== "" && range_end !== "\0" && key >= range_end) return "mvcc: watcher range is empty";
    const { maxWatchers } = this.member.limits;
    if (this.#load.watchers + weightOf(interest) > maxWatchers)
      return `flotilla: there are ${maxWatchers} watchers already`;
    const isTaken = watch_id !== 0n && this.#watchers.has(watch_id);
    return isTaken ? "mvcc: duplicate watch ID provided on the WatchStream" : undefined;
  }

  #cancel(watch_id: bigint, revision: number): void {
    if (!this.#watchers.has(watch_id)) return;
    this.remove(watch_id);
    this.send({ watch_id, canceled: true }, revision);
    this.member.feed.settle();
  }

  /**
   * Notifies the client that it has all events up to this revision or a later one, as soon as that is true. A client
   * resumes from the revision of a notification, so that must not be below an event that the call has sent.
   */
  async #notifyProgress(revision: number): Promise<void> {
    if (this.#progress?.revision !== revision) {
      this.#progress = { revision, reached: this.member.feed.reached([...this.#watchers.values()], revision) };
    }
    const created = this.#created;
    await this.#progress.reached;
    // The response covers all watchers of the call, including any created meanwhile.
    if (this.#created !== created) return this.#notifyProgress(revision);
    if (this.sentRevision <= revision) return this.send({ watch_id: NO_WATCHER }, revision);
    // Under steady writes, waiting for each later revision would never end.
    const { feed } = this.member;
    const areAllLive = [...this.#watchers.values()].every((watcher) => feed.isLive(watcher));
    if (areAllLive && feed.revision >= this.sentRevision) return this.send({ watch_id: NO_WATCHER }, feed.revision);
    return this.#notifyProgress(this.sentRevision);
  }
}

function weightOf({ key, range_end }: Interest): number {
  return Math.ceil((key.length + range_end.length) / KEY_BYTES_PER_WATCHER);
}

/** The name of a status code as Go writes it: clients compare the whole message. */
function nameOf(code: Code): string {
  return code.toLowerCase().replace(/(?:^|_)(\w)/g, (_, letter: string) => letter.toUpperCase());
}
