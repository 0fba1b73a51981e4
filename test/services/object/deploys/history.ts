import { Draw } from "../../../../src/tools/testing/simulator/draw.ts";
import type { Operation } from "./fixtures/app.ts";
import type { Release } from "./fixtures/thing.ts";
import { REFUSED } from "./oracle/fields.ts";
import { mayRename } from "./oracle/renames.ts";
import type { Platform } from "./platforms.ts";
import { CHANGES, changed, drawIndex } from "./releases.ts";
import { type Server, Subject, show } from "./subject.ts";
import { checkQuery, IDS, playSingleStep, playStep } from "./traffic.ts";

export interface Plan {
  /** The third process is read-only. */
  readonly processes: number;
  /** Whether it has the one object of `replicate`. */
  readonly isSingle: boolean;
  /** Whether the first class has so many objects that a build takes several steps. */
  readonly isLarge: boolean;
  /** Traffic precedes each of them. */
  readonly events: readonly (keyof typeof EVENTS)[];
}

export const EVENTS = {
  deploy: 10,
  timers: 3,
  tasks: 2,
  killedBuild: 1,
  refusedStart: 1,
  redefinition: 1,
  transfer: 1,
};

type Releases = ReadonlyMap<Subject, Release>;

/** The life of one store: its processes start, stop and die, with changing releases of their classes. */
export class History {
  readonly #draw: Draw;
  readonly #plan: Plan;
  readonly #platform: Platform;
  readonly #processes: number[];
  readonly #subjects: [Subject, ...Subject[]];

  constructor(seed: number, plan: Plan, platformOf: (isAlone: boolean) => Platform) {
    this.#draw = new Draw(seed, "history");
    this.#plan = plan;
    this.#platform = platformOf(plan.processes === 1);
    this.#processes = [0, 1, 2].slice(0, plan.processes);
    this.#subjects = [new Subject("Order", seed, this.#platform)];
    if (!plan.isSingle) this.#subjects.push(new Subject("Stock", seed, this.#platform));
  }

  /** @returns the kinds of steps that it has reached. @throws Error at the first difference from the oracle. */
  async play(): Promise<string[]> {
    try {
      for (const process of this.#processes) await this.#start(process, this.#latest());
      if (this.#plan.isLarge) await this.#populate(this.#subjects[0]);
      for (const event of this.#plan.events) {
        // The classes run at once, so that the commits of the processes conflict.
        await Promise.all(this.#subjects.map((subject) => this.#playTraffic(subject)));
        for (const { trace } of this.#subjects) trace.push(`${event}:`);
        await this.#playEvent(event);
      }
      await this.#finish();
      return [...this.#plan.events, ...this.#subjects.flatMap(({ reached }) => [...reached])];
    } finally {
      await Promise.all(this.#processes.map((process) => this.#stop(process, "is killed")));
    }
  }

  async #populate(subject: Subject): Promise<void> {
    const edit = (_: unknown, at: number): Operation => ["call", `f${at}`, "edit", [["num2", at % 7]]];
    await subject.check(subject.servers.get(0) as Server, ...Array.from({ length: 1_100 }, edit));
  }

  async #playTraffic(subject: Subject): Promise<void> {
    const steps = subject.draw.pick(subject === this.#subjects[0] ? [2, 5, 8] : [0, 1, 3]);
    for (let left = steps; left > 0; left--) {
      await (this.#plan.isSingle ? playSingleStep : playStep)(subject);
    }
  }

  #playEvent(event: keyof typeof EVENTS): Promise<unknown> {
    const draw = this.#draw;
    const writer = draw.integer(0, 1) % this.#plan.processes;
    const events = {
      deploy: () => this.#start(draw.pick([writer, ...this.#processes]), this.#drawReleases()),
      timers: () => this.#runTimers(writer, this.#drawReleases()),
      tasks: () => this.#checkAll(writer, ["runTasks"]),
      killedBuild: () => this.#killBuild(writer),
      refusedStart: () => this.#refuseStart(writer, draw.pick(this.#subjects)),
      redefinition: () => this.#redefine(writer, draw.pick(this.#subjects)),
      transfer: () => this.#transfer(),
    };
    return events[event]();
  }

  #latest(): Map<Subject, Release> {
    return new Map(this.#subjects.map((subject) => [subject, subject.latest]));
  }

  /** A release may lack the second class. */
  #drawReleases(): Releases {
    const listed = this.#subjects.filter((_, at) => at === 0 || this.#draw.chance(0.95));
    return new Map(listed.map((subject) => [subject, drawRelease(subject)]));
  }

  async #stop(process: number, how: "stops" | "is killed" = "stops"): Promise<void> {
    for (const { servers, trace } of this.#subjects) if (servers.delete(process)) trace.push(`  ${process} ${how}`);
    if (how === "is killed") return this.#platform.kill(process);
    const [outcome] = await this.#platform.send(process, { operations: [["stop"]] });
    if (outcome?.error) this.#subjects[0].fail(`stop() has failed: ${outcome.message}`);
  }

  /** Replaces a process. It stays down if its start must be refused. */
  async #start(process: number, releases: Releases, runTimers = false): Promise<void> {
    await this.#stop(process);
    const readOnly = process === 2;
    const options = { readOnly, runTimers, cacheBytes: this.#draw.pick([1, 20_000, 64 << 20, 64 << 20]) };
    const byName = Object.fromEntries([...releases].map(([{ name }, release]) => [name, release]));
    const operation: Operation = this.#plan.isSingle
      ? ["replicate", { ...byName["Order"], indexes: {}, history: false }, options]
      : ["open", byName, options];
    const [actual = {}] = await this.#platform.send(process, { operations: [operation] });
    let refused: Subject | undefined;
    for (const [subject, release] of releases) {
      subject.trace.push(`  ${process} starts ${show(release)} with ${show(options)} ${actual.error ?? "ok"}`);
      const { oracle } = subject;
      const isRefused = () =>
        this.#plan.isSingle
          ? oracle.outcome({ release, readOnly }, ["load", ""]).error
          : Object.keys(release.indexes).some((name) => oracle.conflicts(release, name));
      if ((oracle.objects.size > 0 && mayRename(release, subject.opened)) || isRefused()) refused = subject;
      // A start reads the objects only if the last class of its version has lacked the getter.
      if (actual.error && !readOnly && !this.#plan.isSingle && hidesGetter(subject, release)) refused = subject;
    }
    if (actual.error !== (refused && REFUSED))
      (refused ?? this.#subjects[0]).fail(`the start differs: ${show(actual)}`);
    if (refused) return void refused.reached.add("refusal");
    for (const [subject, release] of releases) {
      subject.servers.set(process, { process, release, readOnly });
      if (readOnly) continue;
      subject.opened.push(release);
      if (this.#plan.isSingle) subject.oracle.replicate(release);
      else subject.oracle.open(release);
    }
  }

  async #checkAll(process: number, ...operations: Operation[]): Promise<void> {
    for (const subject of this.#subjects) {
      const server = subject.servers.get(process);
      if (server) await subject.check(server, ...operations);
    }
  }

  /** Only this event starts a process that runs timers. So every timer is pending across a deploy, and runs late. */
  async #runTimers(process: number, releases: Releases): Promise<void> {
    if (!this.#subjects.every(({ servers }) => servers.has(process))) await this.#start(process, releases);
    await this.#checkAll(process, ["retryTimers", "failed"]);
    if (!this.#platform.hasVirtualTime) await this.#checkAll(process, ["retryTimers", "waiting"]);
    const now = await this.#platform.passTime();
    await this.#start(process, releases, true);
    await this.#checkAll(process, ["runTimers", now]);
    // The manual leaves open whether a timer without its method migrates its object.
    await this.#callObjectsWithTimers(process, "view");
    await this.#start(process, releases);
    await this.#callObjectsWithTimers(process, "unblock");
  }

  async #callObjectsWithTimers(process: number, method: string): Promise<void> {
    for (const subject of this.#subjects) {
      const server = subject.servers.get(process);
      if (server) for (const id of subject.oracle.timers.keys()) await subject.check(server, ["call", id, method]);
    }
  }

  async #killBuild(process: number): Promise<void> {
    const [subject] = this.#subjects;
    subject.releases.push(changed(subject.draw, subject.latest, "index"));
    await this.#start(process, this.#latest());
    await this.#stop(process, "is killed");
    const survivor = subject.servers.get(1 - process);
    if (survivor && this.#draw.chance(0.5)) {
      await checkQuery(subject, survivor, Object.keys(subject.latest.indexes).at(-1) as string);
    }
    await (this.#draw.chance(0.2) ? this.#transfer() : this.#start(process, this.#drawReleases()));
  }

  /** One class changes a stored index. Nothing else that the release declares may be left behind. */
  async #refuseStart(process: number, culprit: Subject): Promise<void> {
    const name = culprit.draw.any(culprit.oracle.indexes.keys());
    if (name === undefined) return;
    const added = { fields: ["edits", "log"], unique: true };
    const releases = this.#subjects.map((subject): [Subject, Release] => [
      subject,
      { ...subject.latest, history: true, indexes: { added, ...(subject === culprit && { [name]: added }) } },
    ]);
    await this.#start(process, new Map(releases));
    await this.#start(process, this.#drawReleases());
    await this.#checkAll(process, ["dropIndex", "added"]);
  }

  /** An index is dropped and its name is reused, beside processes that still declare the old definition. */
  async #redefine(process: number, subject: Subject): Promise<void> {
    const { draw, latest, releases, servers } = subject;
    const name = draw.any(subject.oracle.indexes.keys());
    if (name === undefined) return;
    await this.#start(process, new Map([[subject, { ...latest, indexes: {} }]]));
    await this.#checkAll(process, ["dropIndex", name]);
    releases.push({ ...latest, indexes: { ...latest.indexes, [name]: drawIndex(draw, latest.fields) } });
    await this.#start(process, this.#latest());
    for (const server of [...servers.values()].reverse()) await checkQuery(subject, server, name);
  }

  async #transfer(): Promise<void> {
    const how = this.#draw.pick(["stops", "is killed"] as const);
    await Promise.all(this.#processes.map((process) => this.#stop(process, how)));
    await this.#platform.transfer();
    for (const subject of this.#subjects) subject.opened = [];
    for (const { oracle } of this.#subjects) {
      for (const [name, { unique }] of oracle.indexes) if (!unique) oracle.building.add(name);
    }
    for (const process of this.#processes) await this.#start(process, this.#drawReleases());
  }

  /** The latest release does all pending work, and everything is compared. */
  async #finish(): Promise<void> {
    for (const subject of this.#subjects) {
      const { draw, latest, opened, releases } = subject;
      if (mayRename(latest, opened) || hidesGetter(subject, latest)) releases.push(changed(draw, latest, "raise"));
    }
    if (this.#plan.isSingle) {
      await this.#start(0, this.#latest());
      return this.#checkAll(0, ["call", "", "view"]);
    }
    await this.#checkAll(0, ["runTasks"]);
    // It declares no index, so that no redefinition can refuse it.
    await this.#runTimers(0, new Map(this.#subjects.map((subject) => [subject, { ...subject.latest, indexes: {} }])));
    await this.#checkAll(0, ["migrateAll"]);
    for (const id of IDS) await this.#checkAll(0, ["fields", id], ["history", id]);
    for (const subject of this.#subjects) {
      const server = subject.servers.get(0);
      if (server) for (const name of subject.oracle.indexes.keys()) await checkQuery(subject, server, name);
    }
  }
}

/** Whether an object of the release's version has a field with the name of one of its getters. */
function hidesGetter({ oracle }: Subject, { version, members }: Release): boolean {
  const isGetter = (name: string) => members[name] === "getter";
  return oracle.objects
    .values()
    .some((stored) => stored.version === version && Object.keys(stored.fields).some(isGetter));
}

/** A new release, an earlier one, or a hotfix that adds a field to an earlier one. */
function drawRelease({ draw, releases, latest, reached }: Subject): Release {
  if (draw.chance(0.55)) {
    let next: Release = { ...latest, hasCallbacks: true };
    for (let left = draw.pick([1, 1, 2]); left > 0; left--) {
      const change = draw.weighted(CHANGES);
      const last = next;
      next = changed(draw, last, change);
      if (JSON.stringify(next) !== JSON.stringify(last)) reached.add(`release: ${change}`);
    }
    releases.push(next);
    return next;
  }
  const earlier = releases.at(-draw.pick([1, 2, 2, 3, 3, 4])) ?? latest;
  const isHotfix = draw.chance(0.2);
  if (earlier.version < latest.version) reached.add(isHotfix ? "hotfix" : "rollback");
  return isHotfix ? changed(draw, earlier, "add") : earlier;
}
