import type { RaftError } from "../../../base/errors/errors.ts";
import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import { performance } from "../../../timers.ts";
import type { Description } from "../classes/description.ts";
import { randomId } from "../common/ids.ts";
import { quote } from "../common/limits.ts";
import { idIn, nameOf } from "../common/object-names.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { ask } from "../executor/store-reads.ts";
import { callBuiltin, type Target } from "../executor/stubs.ts";
import { isAhead, isBehind, layoutOf } from "../runner/unmigrated.ts";
import { BEGIN_PASS, END_PASS, type Layouts, type LayoutsText, type Query } from "../store/protocol.ts";

/** How many objects are loaded at once. Calls that arrive meanwhile wait for them. */
export const MAX_LOADS = 256;
/** The limits of a step, in objects and in stored characters. */
const FIRST_STEP = 8;
const MAX_STEP = 4_096;
const STEP_LENGTH = 1 << 20;
const PROGRESS_MS = 2_000;
/** How many failures a result lists. */
const MAX_FAILED = 1_000;
/** How many of them the store keeps, for the errors of queries. */
const MAX_NAMED = 10;

/** An object that cannot be loaded. */
interface Failure {
  readonly id: string;
  readonly error: RaftError;
}

/** One pass over the objects of a class, whose end removes their former layouts; see store/layouts.ts. Each method throws as `Session` does. */
export class Pass {
  /** How many objects its steps have had. */
  visited = 0;
  readonly #host: FeatureHost & Target;
  readonly #name: string;
  readonly #class: Description;
  readonly #options: Pick<QueryOptions, "signal">;
  #number = 0;
  #last: string | undefined;
  /** The last object when its first step began. Otherwise it would follow ascending ids for as long as objects are created. */
  #through: string | undefined;
  #limit = FIRST_STEP;
  #reportedAt = performance.now();

  constructor(host: FeatureHost & Target, className: string, options: Pick<QueryOptions, "signal">) {
    this.#host = host;
    this.#name = className;
    this.#class = host.descriptions.get(className) as Description;
    this.#options = options;
  }

  /** The whole pass of `migrateAll`: it loads each object, which stores its migration and its new fields. */
  async loadAll(): Promise<{ objects: number; failed: Failure[] }> {
    const failed: Failure[] = [];
    if (!(await this.#isNeeded())) return { objects: 0, failed };
    const load = (object: string) =>
      callBuiltin(this.#host, "load", object, this.#options).catch((error: RaftError) => {
        if (error.code !== "ERR_MACHINE_MODULE") throw error;
        if (failed.length < MAX_FAILED) failed.push({ id: idIn(object), error });
      });
    await this.begin();
    while (await this.step(async (names) => (await Promise.all(names.map(load))).length));
    if (failed[0] !== undefined) this.#host.warn(failed[0].error);
    await this.end(failed);
    return { objects: this.visited, failed };
  }

  /** @returns the version of the store with which it begins. */
  async begin(): Promise<string> {
    const id = randomId();
    this.#number = (await this.#host.session.propose<number>([BEGIN_PASS, id, this.#name], this.#options)).result;
    this.#host.refresh();
    return id;
  }

  /**
   * Passes the next objects to `load`. After an error, it repeats them.
   * @param load resolves with the number that it has had to load.
   * @returns false if there were none.
   */
  async step(load: (names: readonly string[]) => Promise<number>): Promise<boolean> {
    const { session, inform } = this.#host;
    const prefix = nameOf(this.#name, "");
    this.#through ??= await ask<string>(session, { ask: "last object", prefix }, this.#options);
    const range = { prefix, after: this.#last, through: this.#through };
    const query: Query = { ask: "objects", ...range, limit: this.#limit, maxLength: STEP_LENGTH };
    const names: string[] = await ask(session, query, this.#options);
    if (names.length === 0) return false;
    const loaded = await load(names);
    // A migration may enlarge its objects, so the next limit follows from how many of these fit into a step now.
    const fitting: string[] = await ask(session, query, this.#options);
    // New objects need no load. A step takes more where there are many, or their creation would outrun the pass.
    const most = Math.max(MAX_LOADS, Math.floor((MAX_LOADS * names.length) / Math.max(1, loaded)));
    this.#limit = Math.min(MAX_STEP, most, 2 * Math.max(1, fitting.length));
    this.visited += names.length;
    this.#last = names.at(-1) as string;
    if (performance.now() - this.#reportedAt < PROGRESS_MS) return true;
    inform(`migrating ${this.#name}: ${this.visited} objects so far, up to ${quote(idIn(this.#last))}`);
    this.#reportedAt = performance.now();
    return true;
  }

  /** Records that no object which was written before `begin` is behind, apart from those that have failed. */
  async end(failed: readonly Failure[] = []): Promise<void> {
    const layout = layoutOf(this.#class, this.#last ?? nameOf(this.#name, ""));
    const ending = { id: randomId(), failed: failed.slice(0, MAX_NAMED).map(({ id }) => id) };
    await this.#host.session.propose([END_PASS, this.#number, layout, ending], this.#options);
    this.#host.refresh();
  }

  /** Only a pass removes a layout, so one is also needed if the objects that differed from the class are deleted. */
  async #isNeeded(): Promise<boolean> {
    const query: Query = { ask: "layouts", class: this.#name, evenIfEmpty: true };
    const text = await ask<LayoutsText | null>(this.#host.session, query, this.#options);
    if (text === null) return false;
    // Unless the fields are fixed, only an object's own constructor can tell whether it lacks one.
    if (!this.#class.constructed.isFixed) return true;
    const { listed }: Layouts = JSON.parse(text);
    return listed.some(([, layout]) => isBehind(layout, this.#class) || isAhead(layout, this.#class));
  }
}
