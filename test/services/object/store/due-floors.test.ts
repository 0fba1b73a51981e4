import { expect, test } from "vitest";
import { Overlay } from "../../../../src/machine/overlay.ts";
import type { ApplyContext, StateReader } from "../../../../src/machine/state-machine.ts";
import { nameOf } from "../../../../src/services/object/common/object-names.ts";
import ObjectStore from "../../../../src/services/object/store/object-store.ts";
import {
  ABSENT,
  COMMIT,
  DELETE,
  type Effect,
  RETRY,
  TIMER,
  type Timer,
  type View,
} from "../../../../src/services/object/store/protocol.ts";

const CLASSES = ["A", "B"];

/** A store whose changes are never saved, so that all removed keys stay in its overlay. */
function unsavedStore() {
  const overlay = new Overlay({ get: () => undefined, page: () => [] });
  const store = new ObjectStore();
  let version = ABSENT;
  let commits = 0;
  const commit = (effects: Effect[], now = 0, isKept = true) => {
    const id = `e.${++commits}`;
    const context = { index: commits, time: now } as ApplyContext;
    overlay.change(
      (state) => store.apply([COMMIT, "e", id, 0, version, now, effects], context, state),
      () => isKept,
    );
    if (isKept) version = id;
  };
  const view = (dueBy: number, asked = store, state: StateReader = overlay.reader) =>
    asked.query({ ask: "view", since: version, objects: [], receipts: [], classes: CLASSES, dueBy }, state) as View;
  return { store, reader: overlay.reader, commit, view };
}

function timerAt(due: number | null): Timer {
  return { method: "ring", given: "[]", at: due ?? 0, due, failures: 0 } as Timer;
}

test("a replica does not read the index again where timers have run", () => {
  const { store, reader, commit, view } = unsavedStore();
  const object = nameOf("A", "a");
  commit(Array.from({ length: 100 }, (_, at) => [TIMER, object, `${at}`, timerAt(5)]));
  const keys = Array.from(reader.entries({ prefix: "d/A/" }), ([key]) => key);
  for (const [at, key] of keys.entries()) {
    const starts: string[] = [];
    const entries: StateReader["entries"] = (range) => {
      starts.push(range?.from ?? "");
      return reader.entries(range);
    };
    expect(view(5, store, { ...reader, entries }).timers).toHaveLength(keys.length - at);
    if (at > 0) expect(starts.filter((start) => start.startsWith("d/A/"))).toEqual([keys[at - 1], key]);
    commit([[TIMER, object, `${at}`, null]]);
  }
});

test("it finds the same timers as a replica that has just started, also after undone commits", () => {
  const { commit, view } = unsavedStore();
  let seed = 1;
  const below = (limit: number) => {
    seed = (seed * 48_271) % 0x7fff_ffff;
    return seed % limit;
  };
  const effect = (): Effect => {
    const [object, key, kind] = [nameOf(CLASSES[below(2)] as string, `${below(2)}`), `${below(3)}`, below(8)];
    if (kind < 2) return kind === 0 ? [DELETE, object] : [RETRY, object, key];
    return [TIMER, object, key, kind < 5 ? null : timerAt(kind === 5 ? null : below(50))];
  };
  for (let step = 0; step < 1_000; step++) {
    commit([effect(), effect()], below(50), below(10) > 0);
    const dueBy = below(50);
    if (below(4) > 0) expect(view(dueBy)).toEqual(view(dueBy, new ObjectStore()));
  }
});
