import { RaftError } from "../base/errors.ts";
import type { ObjectEvent, ObjectEventsOptions } from "./events/read-events.ts";
import type { Subscriptions } from "./events/subscriptions.ts";
import type { ObjectCallOptions, ObjectReadOptions } from "./executor/call-queue.ts";
import { checkName, MAX_ID_BYTES, quote } from "./limits.ts";
import { callBuiltin, checkOptionNames, stubMaker } from "./remote.ts";
import type { Description } from "./runner/runner.ts";
import type { Served } from "./serve.ts";
import { idIn, nameOf, type Query } from "./store/protocol.ts";
import { readTimers, type TimerInfo } from "./timer-info.ts";
import type { EventOf, Methods, ReadName, Replicable } from "./types.ts";

const MAX_PAGE = 1_000;
const LIST_OPTIONS = ["prefix", "after", "limit", "timeoutMs", "signal", "consistency"];

/** The options of {@link ClassObjects.list}. */
export interface ListOptions extends Omit<ObjectReadOptions, "idempotencyKey"> {
  /** Only ids that begin with this. Default: all. */
  readonly prefix?: string | undefined;
  /** Only ids after this one: the `next` of the previous page. */
  readonly after?: string | undefined;
  /** The most ids in the page, from 1 to 1,000. Default 1,000. */
  readonly limit?: number | undefined;
}

/** A page of ids. */
export interface IdPage {
  readonly ids: string[];
  /** The `after` of the next page; undefined if this is the last one. */
  readonly next: string | undefined;
}

/**
 * The objects of one class. An id is a string of 1 to 512 bytes without NUL. For any other, each method fails with a
 * RaftError `ERR_INVALID_OPTION` or `ERR_LIMIT_EXCEEDED`.
 */
export class ClassObjects<Class extends Replicable> {
  readonly #served: Served;
  readonly #name: string;
  readonly #subscriptions: Subscriptions;
  readonly #stubsOf: ReturnType<typeof stubMaker>;

  /** @internal Use `open`. */
  constructor(served: Served, name: string, subscriptions: Subscriptions) {
    this.#served = served;
    this.#name = name;
    this.#subscriptions = subscriptions;
    this.#stubsOf = stubMaker(served, served.descriptions.get(name) as Description);
  }

  /**
   * The methods of an object, with these options applied to each call. This costs nothing, and the object need not
   * exist: a call then runs on a new instance, which is stored if the call changes it, or emits or schedules for it.
   *
   * A call resolves with a copy of what the method returns, or rejects with what it throws. By then its changes to all
   * objects, and everything that it could have seen, are on a majority's disks. A process's calls take effect exactly
   * once, in the order in which they were made. A call can also reject with a `RaftError`, whose `outcome` says whether
   * it was applied, or with a `TypeError` if the method breaks a rule, such as storing a function.
   */
  get(id: string, options?: ObjectCallOptions): Methods<InstanceType<Class>>;
  /** The methods listed in `reads`. `consistency` sets how fresh the answers must be; see `QueryOptions`. */
  get(id: string, options: ObjectReadOptions): Methods<InstanceType<Class>, ReadName<Class>>;
  get(id: string, options?: ObjectReadOptions): Methods<InstanceType<Class>> {
    return this.#stubsOf(this.#objectOf(id), options) as Methods<InstanceType<Class>>;
  }

  /** Whether the object is stored. It is ordered with calls, and fails as they do. */
  async exists(id: string, options?: Omit<ObjectReadOptions, "idempotencyKey">): Promise<boolean> {
    return callBuiltin(this.#served, "exists", this.#objectOf(id), options);
  }

  /**
   * Deletes an object with its timers. It is ordered with calls, and fails as they do. It runs none of the class's code.
   * @returns whether it existed.
   */
  async delete(id: string, options?: Omit<ObjectCallOptions, "idempotencyKey">): Promise<boolean> {
    return callBuiltin(this.#served, "delete", this.#objectOf(id), options);
  }

  /**
   * A page of the stored objects' ids, in the order of their UTF-16 units. It loads no object. Each page reflects all
   * calls that have resolved before.
   * @throws RaftError `ERR_INVALID_OPTION`, and as `Session.query` does.
   */
  async list(given: ListOptions = {}): Promise<IdPage> {
    checkOptionNames(given, LIST_OPTIONS);
    const { prefix = "", after, limit = MAX_PAGE, ...options } = given;
    if (!(Number.isInteger(limit) && limit >= 1 && limit <= MAX_PAGE)) {
      throw new RaftError(
        "ERR_INVALID_OPTION",
        `limit: expected a whole number from 1 to ${MAX_PAGE}, got ${quote(limit)}`,
      );
    }
    const query: Query = {
      ask: "objects",
      prefix: nameOf(this.#name, prefix === "" ? prefix : checkName("prefix", prefix, MAX_ID_BYTES)),
      after:
        after === undefined || after === "" ? undefined : nameOf(this.#name, checkName("after", after, MAX_ID_BYTES)),
      limit: limit + 1,
    };
    const { answer } = await this.#served.session.read<string[]>(query, options);
    const ids = answer.slice(0, limit).map(idIn);
    return { ids, next: answer.length > limit ? ids.at(-1) : undefined };
  }

  /**
   * The events of one object as they are committed, exactly once and in order. Without `after` it begins with those of
   * the calls that are made after this one, so subscribe first and then read the state. The iteration ends when the
   * signal is aborted.
   * @typeParam Event their type. Default: what the generator methods yield.
   * @throws RaftError `ERR_UNKNOWN_POSITION` if the position belongs to another cluster; `ERR_COMPACTED` if all objects
   * together have emitted more than 10,000 events, or about 32 MiB, after the position; the errors of a call.
   */
  events<Event = EventOf<InstanceType<Class>>>(
    id: string,
    options: ObjectEventsOptions = {},
  ): AsyncGenerator<ObjectEvent<Event>, void, undefined> {
    return this.#subscriptions.subscribe(this.#objectOf(id), options);
  }

  /**
   * The calls that are scheduled for one object, in the order of their keys.
   * @throws RaftError as `Session.query` does.
   */
  timers(id: string): AsyncGenerator<TimerInfo, void, undefined> {
    return readTimers(this.#served, this.#objectOf(id));
  }

  #objectOf(id: string): string {
    return nameOf(this.#name, checkName("id", id, MAX_ID_BYTES));
  }
}
