import { isDeepStrictEqual as same } from "node:util";
import { drawEdit, drawQuery, drawValue } from "./arguments.ts";
import type { Operation } from "./fixtures/app.ts";
import { isBehind } from "./oracle/fields.ts";
import type { Server, Subject } from "./subject.ts";

// What users and operators do with one class between two deploys.

/** In a class with many objects, these are before, among and after the others. */
export const IDS = ["1", "10", "2", "f599", "z", "é"] as const;

const STEPS = {
  batch: 12,
  query: 4,
  work: 3,
  race: 2,
  takeBack: 1.5,
  history: 1,
  migrateAll: 0.5,
  health: 0.5,
  wait: 1,
  drop: 0.5,
};

export async function playStep(subject: Subject): Promise<unknown> {
  const { draw, oracle } = subject;
  const [writer, rival] = draw.shuffled([...subject.servers.values()].filter(({ readOnly }) => !readOnly));
  if (writer === undefined) return undefined;
  const server = draw.any(subject.servers.values()) as Server;
  const id = draw.pick(IDS);
  const index = draw.any(oracle.indexes.keys());
  const steps = {
    batch: () => playBatch(subject, server, id),
    query: () => index && checkQuery(subject, oracle.building.has(index) ? writer : server, index),
    work: () => addWork(subject, writer, id),
    race: () => rival && race(subject, [writer, rival], id),
    takeBack: () => takeBack(subject, writer, id),
    history: () => subject.check(server, ["history", id]),
    migrateAll: () => subject.check(writer, ["migrateAll"]),
    health: () => subject.check(server, ["health"]),
    wait: () => index && subject.check(writer, ["waitForIndex", index]),
    drop: () => index && !(index in writer.release.indexes) && subject.check(writer, ["dropIndex", index]),
  };
  return steps[draw.weighted(STEPS)]();
}

/** The object of `replicate` has only its methods. */
export async function playSingleStep(subject: Subject): Promise<unknown> {
  const { draw } = subject;
  const server = draw.any(subject.servers.values());
  return (
    server && subject.check(server, draw.chance(0.5) ? ["call", "", "view"] : drawEdit(draw, server.release, [""]))
  );
}

export async function checkQuery(subject: Subject, server: Server, name: string): Promise<void> {
  const { indexes, objects } = subject.oracle;
  const index = server.release.indexes[name] ?? indexes.get(name);
  if (index) await subject.check(server, ["query", name, drawQuery(subject.draw, server.release, index, objects.size)]);
}

function playBatch(subject: Subject, server: Server, id: string) {
  const { draw, oracle } = subject;
  const length = draw.pick([1, 1, 2, 5]);
  const operations = Array.from({ length }, () => drawOperation(subject, server, draw.pick([id, ...IDS])));
  // A queued method may migrate its objects before its turn, so only the first of a batch gets unmigrated ones.
  const isCurrent = (id: unknown) => !isBehind(server.release, oracle.objects.get(id as string));
  const isCertain = ([name, id, method, , writes = []]: Operation, at: number) =>
    name !== "call" ||
    (at === 0 && method !== "lookUp") ||
    [[id], ...(writes as string[][])].every(([one]) => isCurrent(one));
  return subject.check(server, ...operations.filter(isCertain));
}

function drawOperation({ draw, oracle }: Subject, { release, readOnly }: Server, id: string): Operation {
  if (draw.chance(readOnly ? 0.8 : 0.3)) {
    return draw.pick<Operation>([
      ["call", id, "view"],
      ["call", id, "look"],
      ["fields", id],
      ["pendingMigration", id],
    ]);
  }
  if (!readOnly) {
    const index = draw.any(oracle.indexes.keys());
    const field = draw.any(release.fields.filter((field) => /^(code|num)/.test(field)));
    if (draw.chance(0.06)) return [draw.pick(["delete", "erase"]), id];
    if (index && !oracle.building.has(index) && draw.chance(0.1)) return ["call", id, "lookUp", index];
    if (field && draw.chance(0.1))
      return ["patch", id, field, oracle.objects.get(id)?.fields[field] ?? null, drawValue(draw, field)];
  }
  return drawEdit(draw, release, [id, ...draw.shuffled(IDS.filter((other) => other !== id))]);
}

/** The work stays pending until a later process runs it. */
async function addWork(subject: Subject, server: Server, id: string): Promise<unknown> {
  const { draw, oracle } = subject;
  const call = (...rest: unknown[]) => subject.check(server, ["call", id, ...rest]);
  if (oracle.timers.has(id) || [...oracle.tasks.values()].includes(id) || !server.release.hasCallbacks)
    return call("unblock");
  if (draw.chance(0.4)) return call("startTask", draw.name(draw.pick(["good", "good", "bad"])));
  return call("startChain", { steps: draw.integer(1, 3), attempts: draw.pick([1, 1_000]) }, draw.chance(0.5));
}

/** Two processes compete for one object, or for unique keys with objects of their own. */
async function race(subject: Subject, servers: readonly Server[], id: string): Promise<void> {
  const { draw } = subject;
  if (draw.chance(0.5)) {
    subject.reached.add("race for an object");
    return subject.race(...servers.map((server) => [server, id, [drawEdit(draw, server.release, [id])]] as const));
  }
  subject.reached.add("race for keys");
  const ids = draw.shuffled(IDS);
  const sides = [];
  for (const server of servers) {
    const own = ids.splice(0, 2);
    for (const id of own) await subject.check(server, ["call", id, "view"]);
    const edit = () => drawEdit(draw, server.release, draw.shuffled(own));
    const last: Operation = draw.chance(0.2) ? ["delete", own[0]] : edit();
    sides.push([server, own[0] as string, [edit(), last]] as const);
  }
  return subject.race(...sides);
}

async function takeBack(subject: Subject, server: Server, id: string): Promise<void> {
  const [viewed] = await subject.check(server, ["call", id, "view"]);
  const { before, after, method } = subject.oracle.entries.get(id)?.at(-1) ?? {};
  if (viewed?.error || !before || !after || method === "migrate") return;
  const isKnown = (field: string) => server.release.fields.includes(field) || !/\d/.test(field);
  const fields = Object.keys({ ...before, ...after });
  if (fields.every((field) => isKnown(field) || same(before[field], after[field])))
    await subject.check(server, ["takeBack", id]);
}
