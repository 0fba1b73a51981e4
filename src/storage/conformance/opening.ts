import assert from "node:assert/strict";
import { EMPTY_SAVE } from "../../raft/effects.ts";
import { bootstrapBatch } from "../../raft/entry.ts";
import { assertRejects, type CaseBody, dataOf, EXISTING_STORE, NEW_STORE, plainEntries, Subject } from "./subject.ts";

/** Tests of creating and opening a store, of its identity and its incarnations. */
export const openingCases: readonly CaseBody[] = [
  {
    name: "begins with one entry, the configuration, in term 0",
    async body(fixture) {
      const store = await fixture.open(NEW_STORE);
      const bootstrap = bootstrapBatch(NEW_STORE.configuration);
      const { configurations = [], ...state } = store.state;
      assert.deepEqual(configurations, [], "the configurations after entry 1");
      assert.deepEqual(state, {
        incarnation: 1,
        used: false,
        applied: undefined,
        hardState: { currentTerm: 0, votedFor: undefined },
        configuration: NEW_STORE.configuration,
        snapshot: undefined,
        firstIndex: 1,
        lastIndex: 1,
        lastTime: 0,
        terms: [{ firstIndex: 1, term: 0 }],
        firstPosition: 0,
        endPosition: bootstrap.bytes.byteLength,
      });
      assert.deepEqual(plainEntries(store.read(1, 1)), plainEntries([bootstrap]));
    },
  },
  {
    name: "increments the incarnation at each opening, after a crash and after a close",
    async body(fixture) {
      const first = await fixture.open(NEW_STORE);
      const second = await fixture.reopen(EXISTING_STORE);
      await second.close();
      const third = await fixture.open(EXISTING_STORE);
      assert.deepEqual(
        [first, second, third].map(({ state }) => [state.incarnation, state.used]),
        [
          [1, false],
          [2, true],
          [3, true],
        ],
      );
    },
  },
  {
    name: "uses a store that was created just before a crash",
    async body(fixture) {
      await fixture.open(NEW_STORE);
      const { state } = await fixture.reopen(NEW_STORE);
      assert.equal(state.incarnation, 2);
      assert.equal(state.lastIndex, 1);
    },
  },
  {
    name: "stores the hard state and the entries of one save together",
    async body(fixture) {
      const subject = new Subject(await fixture.open(NEW_STORE));
      subject.append([[dataOf(1, 10), dataOf(2, 0)]], { term: 3, hardState: { currentTerm: 3, votedFor: "b" } });
      subject.store = await fixture.reopen(EXISTING_STORE);
      assert.deepEqual(subject.store.state.hardState, { currentTerm: 3, votedFor: "b" });
      subject.check({ fresh: true });
    },
  },
  {
    name: "forgets the vote when a later term is saved without one",
    async body(fixture) {
      const store = await fixture.open(NEW_STORE);
      store.save({ ...EMPTY_SAVE, hardState: { currentTerm: 1, votedFor: "a" } });
      store.save({ ...EMPTY_SAVE, hardState: { currentTerm: 2, votedFor: undefined } });
      const { state } = await fixture.reopen(EXISTING_STORE);
      assert.deepEqual(state.hardState, { currentTerm: 2, votedFor: undefined });
    },
  },
  {
    name: "does nothing on an empty save",
    async body(fixture) {
      const subject = new Subject(await fixture.open(NEW_STORE));
      subject.store.save(EMPTY_SAVE);
      subject.store = await fixture.reopen(EXISTING_STORE);
      subject.check({ fresh: true });
    },
  },
  {
    name: "reports a store that was opened before and is missing as lost",
    async body(fixture) {
      await assertRejects(fixture.open(EXISTING_STORE), "ERR_STORAGE_LOST", '"a"');
    },
  },
  {
    name: "reports a lost store again at the next attempt, and does not create one",
    async body(fixture) {
      await assertRejects(fixture.open(EXISTING_STORE), "ERR_STORAGE_LOST");
      await assertRejects(fixture.open(EXISTING_STORE), "ERR_STORAGE_LOST");
    },
  },
  ...(["cluster", "peer", "store"] as const).map(
    (part): CaseBody => ({
      name: `reports a store of another ${part} as lost, and does not change that store`,
      async body(fixture) {
        const store = await fixture.open(NEW_STORE);
        await store.close();
        for (const options of [EXISTING_STORE, NEW_STORE]) {
          const identity = { ...options.identity, [part]: "another" };
          const { [part]: stored } = options.identity;
          const attempt = fixture.open({ ...options, identity });
          await assertRejects(attempt, "ERR_STORAGE_LOST", `"another"`, `"${stored}"`);
        }
        assert.equal((await fixture.open(EXISTING_STORE)).state.incarnation, 2);
      },
    }),
  ),
  {
    name: "refuses voters other than those it was created for, and names both lists",
    async body(fixture) {
      await (await fixture.open(NEW_STORE)).close();
      const configuration = { voters: ["a", "b"] };
      const attempt = fixture.open({ ...EXISTING_STORE, configuration });
      await assertRejects(attempt, "ERR_INVALID_OPTION", '["a","b"]', '["a","b","c"]');
    },
  },
  {
    name: "accepts the voters in any order",
    async body(fixture) {
      await (await fixture.open(NEW_STORE)).close();
      const { state } = await fixture.open({ ...EXISTING_STORE, configuration: { voters: ["c", "a", "b"] } });
      assert.deepEqual(state.configuration, NEW_STORE.configuration);
    },
  },
  {
    name: "may be closed twice",
    async body(fixture) {
      const store = await fixture.open(NEW_STORE);
      await store.close();
      await store.close();
    },
  },
];
