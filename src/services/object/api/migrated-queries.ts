import type { RaftError } from "../../../base/errors/errors.ts";
import { NODE_CLOCK, sleep } from "../../../base/time/clock.ts";
import { DEFAULT_OPTIONS } from "../../../cluster/client/call.ts";
import { aborted, unlessTransient } from "../../../cluster/client/call-errors.ts";
import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import { performance } from "../../../timers.ts";
import type { Description } from "../classes/description.ts";
import { nameOf } from "../common/object-names.ts";
import { ask } from "../executor/store-reads.ts";
import { callBuiltin } from "../executor/stubs.ts";
import type { AskIndex } from "../indexes/queries.ts";
import { valuesOf } from "../methods/query-paths.ts";
import { behindAmong, type Unmigrated, wantedBy } from "../runner/unmigrated.ts";
import type { CatchUp } from "../serving/catch-up.ts";
import type { Served } from "../serving/serve.ts";
import { findIndex } from "../store/indexes/indexes.ts";
import { type FindQuery, HEAD, type Head, type LayoutsText, type Version } from "../store/protocol.ts";
import { Survey } from "../upgrade/survey.ts";

type IndexQuery = Parameters<AskIndex>[0];
type Limits = Pick<QueryOptions, "timeoutMs" | "signal">;

/** The refusals of the store that are due to a stored value, which a migration may change. */
const OF_VALUES: readonly string[] = ["no number", "list", "no key", "long key", "faulty"];
/** The longest delay of a timer. */
const MAX_SLEEP_MS = 2 ** 31 - 1;

/**
 * Gives the app's queries of one class the results that they would have if all objects were migrated. One that selects or adds up
 * by a field which loading may change needs all objects; see serving/catch-up.ts. Any other needs only its own items.
 */
export class MigratedQueries {
  readonly #served: Served;
  readonly #name: string;
  readonly #class: Description;
  readonly #survey: Survey;
  /** The layouts that a query has last reported, and what follows from them. */
  #checked: { readonly text: LayoutsText; readonly unmigrated: Unmigrated } | undefined;

  constructor(served: Served, className: string) {
    this.#served = served;
    this.#name = className;
    this.#class = served.descriptions.get(className) as Description;
    this.#survey = new Survey(className);
  }

  /**
   * Answers as `askIndex` does.
   * @throws RaftError `ERR_INDEX_UNAVAILABLE` if it needs a pass that takes too long, has failed or may not run;
   * `ERR_MACHINE_MODULE` if an item cannot be migrated.
   */
  over(askIndex: AskIndex, options: QueryOptions): AskIndex {
    const { consistency: _, ...limits } = options;
    // All requests of a query share the deadline of the first that needs a migration.
    let until: number | undefined;
    const answer: AskIndex = (query) => {
      const own = performance.now() + (limits.timeoutMs ?? DEFAULT_OPTIONS.timeoutMs);
      return this.#answer(askIndex, query, limits, () => (until ??= own));
    };
    return (query) =>
      query.ask === "find" || query.ask === "search"
        ? this.#page(answer, query, limits, !this.#served.isReadOnly)
        : answer(query);
  }

  /** Waits for a running pass that changes the keys of an index. It starts none. @returns the limits with the time that is left. */
  async awaitRunningPass(index: string, limits: Limits & { timeoutMs: number }): Promise<Limits> {
    const { running } = this.#catchUp;
    const fields = this.#class.indexes.find(({ name }) => name === index)?.fields;
    if (running === undefined || fields === undefined) return limits;
    const until = performance.now() + limits.timeoutMs;
    const eachRequest = { ...limits, timeoutMs: Math.min(limits.timeoutMs, DEFAULT_OPTIONS.timeoutMs) };
    if (await this.#awaitsMigration(fields, eachRequest).catch(unlessTransient))
      await this.#await(running, until, limits);
    return { ...limits, timeoutMs: Math.max(1, Math.ceil(until - performance.now())) };
  }

  /**
   * A page whose items are migrated. It loads them and asks again. Beside a busy release, the second page may have further items
   * that are behind, so their texts are migrated instead, as are those whose migration may not be stored.
   */
  async #page(askIndex: AskIndex, query: FindQuery, limits: Limits, mayLoad: boolean): ReturnType<AskIndex> {
    const page = await askIndex(query);
    if (!("items" in page) || page.layouts === undefined) return page;
    const unmigrated = await this.#unmigrated(page.layouts, limits);
    const behind = unmigrated.affects(query.select) ? behindAmong(page.items, this.#class) : [];
    if (behind.length === 0) return page;
    const call = (method: "load harmless" | "migrated", id: string, ...args: string[]) =>
      callBuiltin<string>(this.#served, method, nameOf(this.#name, id), limits, args);
    if (mayLoad) {
      // An item that fails is still behind on the second page, and fails there again.
      await Promise.allSettled(behind.map(([id]) => call("load harmless", id)));
      return this.#page(askIndex, query, limits, false);
    }
    // A migration needs all fields.
    if (query.select !== undefined) return this.#page(askIndex, { ...query, select: undefined }, limits, false);
    const texts = new Map(
      await Promise.all(behind.map(async ([id, text]) => [id, await call("migrated", id, text)] as const)),
    );
    return { ...page, items: page.items.map(([id, text]) => [id, texts.get(id) ?? text]) };
  }

  /** An answer from a version of the store in which no object that could change it is behind. */
  async #answer(askIndex: AskIndex, query: IndexQuery, limits: Limits, deadline: () => number): ReturnType<AskIndex> {
    const wait = this.#waiter(limits, deadline);
    // The replica tests its recent changes only while the layouts call for that.
    let since = this.#checked?.unmigrated.isEmpty === false ? this.#catchUp.since : undefined;
    for (let hasWaited = false; ;) {
      const wanted = since && wantedBy(this.#class, await this.#pathsOf(query, limits));
      const answer = await askIndex(wanted ? { ...query, behind: { wanted, since } } : query);
      if ("refusal" in answer) {
        if (hasWaited || !OF_VALUES.includes(answer.refusal)) return answer;
        if (!(await this.#awaitsMigration(await this.#pathsOf(query, limits), limits))) return answer;
        await this.#await(this.#catchUp.need(), deadline(), limits);
        hasWaited = true;
        continue;
      }
      const { layouts, behind } = answer;
      const unmigrated = layouts === undefined ? undefined : await this.#unmigrated(layouts, limits);
      if (layouts === undefined || unmigrated?.isEmpty !== false) return answer;
      const refusal = unmigrated.refusalOfQuery(await this.#pathsOf(query, limits));
      // Only the last step of a total has `behind`, since each corrects the earlier ones for what has changed.
      const isClean = behind === undefined || (behind.written !== undefined && behind.objects.length === 0);
      if (refusal === undefined || (since !== undefined && isClean)) return answer;
      const [first] = behind?.objects ?? [];
      if (since !== undefined && performance.now() >= deadline()) throw this.#catchUp.lateError();
      // By the time that a list of objects is loaded, a busy release has added to it. A batch finds them under the commit lease.
      const loadedAt = first && (await callBuiltin<Version | false>(this.#served, "catch up", first, limits));
      if (!loadedAt && (since !== undefined || this.#catchUp.since === undefined)) await wait(refusal, layouts);
      since = loadedAt || this.#catchUp.since;
    }
  }

  /** A function that waits for a round. It throws the refusal if the previous one has changed nothing. */
  #waiter(limits: Limits, deadline: () => number) {
    let tried: readonly [CatchUp, LayoutsText] | undefined;
    return async (refusal: RaftError, layouts: LayoutsText) => {
      const catchUp = this.#catchUp;
      const isInVain = tried?.[0] === catchUp && tried[1] === layouts && catchUp.since === undefined;
      if (isInVain || this.#served.isReadOnly || (tried && catchUp.hasObstacle)) throw catchUp.lastingError(refusal);
      tried = [catchUp, layouts];
      await this.#await(catchUp.need(), deadline(), limits);
    };
  }

  /** @throws RaftError `ERR_INDEX_UNAVAILABLE` at the deadline; `ERR_ABORTED`. The round goes on. */
  async #await(round: Promise<void>, until: number, { signal }: Limits): Promise<void> {
    const ended = new AbortController();
    void round.then(() => ended.abort());
    const either = signal ? AbortSignal.any([signal, ended.signal]) : ended.signal;
    while (!either.aborted) {
      const leftMs = until - performance.now();
      if (leftMs <= 0) throw this.#catchUp.lateError();
      await sleep(NODE_CLOCK, Math.min(leftMs, MAX_SLEEP_MS), either);
    }
    if (signal?.aborted) throw aborted(signal);
  }

  /** After a reload, that of the newest classes. */
  get #catchUp(): CatchUp {
    return this.#served.catchUpOf(this.#name);
  }

  /** Whether loading an object may change a value at one of these paths. */
  async #awaitsMigration(paths: readonly string[], limits: Limits): Promise<boolean> {
    const text = await ask<LayoutsText | null>(this.#served.session, { ask: "layouts", class: this.#name }, limits);
    return text !== null && (await this.#unmigrated(text, limits)).refusalOfQuery(paths) !== undefined;
  }

  async #unmigrated(text: LayoutsText, limits: Limits): Promise<Unmigrated> {
    if (this.#checked?.text === text) return this.#checked.unmigrated;
    const unmigrated = await this.#survey.compare(this.#class, text, (query) =>
      ask(this.#served.session, query, limits),
    );
    this.#checked = { text, unmigrated };
    return unmigrated;
  }

  /** The paths by which a query selects or adds up. A process may also query an index that it does not declare. */
  async #pathsOf(query: IndexQuery, limits: Limits): Promise<readonly string[]> {
    const declared = this.#class.indexes.find(({ name }) => name === query.index);
    const { indexes = [] } = declared ? {} : await ask<Head>(this.#served.session, HEAD, limits);
    return [...((declared ?? findIndex(indexes, this.#name, query.index))?.fields ?? []), ...valuesOf(query)];
  }
}
