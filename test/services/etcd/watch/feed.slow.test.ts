import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import type { Session } from "../../../../src/cluster/client/session.ts";
import type { EtcdQuery } from "../../../../src/services/etcd/machine.ts";
import { Holds } from "../../../../src/services/etcd/member/holds.ts";
import type { Member } from "../../../../src/services/etcd/member/member.ts";
import type { Fields, Message } from "../../../../src/services/etcd/proto/messages.ts";
import { decode, encode } from "../../../../src/services/etcd/proto/protobuf.ts";
import { isWithin } from "../../../../src/services/etcd/store/key-index.ts";
import { type Outgoing, whole } from "../../../../src/services/etcd/transport/call.ts";
import { ChangeReader } from "../../../../src/services/etcd/watch/change-reader.ts";
import { Feed } from "../../../../src/services/etcd/watch/feed.ts";
import { interestOf } from "../../../../src/services/etcd/watch/interest.ts";
import { CallWatcher, type WatchCall } from "../../../../src/services/etcd/watch/watcher.ts";
import { Peer } from "../peer.ts";

const FRAGMENT_BYTES = 200_000;
const turn = () => new Promise((resolve) => setImmediate(resolve));

/** A feed on a peer in this thread. */
class Bench {
  readonly peer = new Peer();
  readonly holds = new Holds();
  readonly feed: Feed;
  reads = 0;
  #index = 0;
  #onApplied: (() => void)[] = [];

  constructor() {
    const read = async (query: EtcdQuery, { minIndex = 0 }) => {
      while (this.#index < minIndex) await new Promise<void>((resolve) => this.#onApplied.push(resolve));
      this.reads++;
      const answered = { answer: this.peer.answer(query), index: this.#index };
      await turn();
      return answered;
    };
    this.feed = new Feed(new ChangeReader({ read } as unknown as Session, "p1"));
  }

  get revision(): number {
    return this.peer.query("Status", {}).revision;
  }

  write(success: readonly Fields<"RequestOp">[]): void {
    this.peer.apply("Txn", { success });
    this.#index++;
    for (const resolve of this.#onApplied.splice(0)) resolve();
  }

  watch(fields: Fields<"WatchCreateRequest">) {
    const request = decode("WatchCreateRequest", encode("WatchCreateRequest", fields));
    const sent: Outgoing[] = [];
    const onDrained: (() => void)[] = [];
    const call = { isCongested: false, send: (message: Outgoing) => sent.push(message) };
    const member = {
      holds: this.holds,
      header: (revision: number) => encode("ResponseHeader", { revision }),
      readPage: async (method: "EventsPage", page: Uint8Array) => this.peer.answer([method, page, null])[1],
    } as unknown as Member;
    const watch = {
      member,
      call,
      signal: new AbortController().signal,
      drained: () => new Promise<void>((resolve) => onDrained.push(resolve)),
      send: (response: Fields<"WatchResponse">) => sent.push(encode("WatchResponse", response)),
      remove: () => this.feed.remove(watcher),
    } as unknown as WatchCall;
    const start_revision = request.start_revision || this.revision + 1;
    const interest = interestOf(request, FRAGMENT_BYTES);
    const watcher = new CallWatcher(watch, {
      watch_id: 0n,
      interest,
      start_revision,
      progress_notify: false,
      compacted: -1,
    });
    this.feed.add(watcher, this.revision);
    return {
      watcher,
      request: { ...request, start_revision },
      congest(isCongested: boolean) {
        call.isCongested = isCongested;
        if (!isCongested) for (const resolve of onDrained.splice(0)) resolve();
      },
      async responses(): Promise<Message<"WatchResponse">[]> {
        const all = await Promise.all(sent.map(whole));
        expect(all.map(({ length }) => length)).toEqual(sent.map(({ length }) => length));
        return all.map((bytes) => decode("WatchResponse", bytes));
      },
    };
  }

  reached(watches: readonly { watcher: CallWatcher }[]): Promise<void> {
    return this.feed.reached(
      watches.map(({ watcher }) => watcher),
      this.revision,
    );
  }
}

const put = (key: string, bytes = 1): Fields<"RequestOp"> => ({ request_put: { key, value: Buffer.alloc(bytes) } });
const spans = fc.constantFrom(
  { key: "a", range_end: "" },
  { key: "b0007", range_end: "" },
  { key: "b", range_end: "c" },
  { key: "b000", range_end: "b001" },
  { key: "b0007", range_end: "b1" },
  { key: "b1", range_end: "\0" },
  { key: "\0", range_end: "\0" },
);
const steps = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      puts: fc.constantFrom(["a"], ["b0007", "a"], ["c"]),
      bytes: fc.constantFrom(1, 1, 700_000),
    }),
  },
  fc.record({
    puts: fc.constant(Array.from({ length: 2_100 }, (_, at) => `b${String(at).padStart(4, "0")}`)),
    bytes: fc.constant(90),
  }),
  fc.record({ deleted: spans }),
  {
    weight: 3,
    arbitrary: fc.record({
      span: spans,
      back: fc.nat(6),
      prev_kv: fc.boolean(),
      fragment: fc.boolean(),
      filters: fc.constantFrom<("NOPUT" | "NODELETE")[]>([], [], ["NOPUT"], ["NODELETE"]),
    }),
  },
  fc.record({ congested: fc.nat(), is: fc.boolean() }),
  { weight: 2, arbitrary: fc.record({ turns: fc.integer({ min: 1, max: 4 }) }) },
);

describe("the feed", () => {
  it("gives each watcher its events once, in order, and each revision in one response", async () => {
    await fc.assert(
      fc.property(fc.array(steps, { maxLength: 25, size: "max" }), async (all) => {
        const bench = new Bench();
        const watches: ReturnType<Bench["watch"]>[] = [];
        const live = new Map<string, number>();
        const events: { type: "PUT" | "DELETE"; key: string; revision: number; before: number | undefined }[] = [];
        for (const step of all) {
          const revision = bench.revision + 1;
          if ("puts" in step) {
            bench.write(step.puts.map((key) => put(key, step.bytes)));
            for (const key of step.puts) events.push({ type: "PUT", key, revision, before: live.get(key) });
            for (const key of step.puts) live.set(key, revision);
          } else if ("deleted" in step) {
            bench.write([{ request_delete_range: step.deleted }]);
            for (const key of [...live.keys()].filter((one) => isWithin(one, step.deleted)).sort()) {
              events.push({ type: "DELETE", key, revision, before: live.get(key) });
              live.delete(key);
            }
          } else if ("span" in step) {
            watches.push(bench.watch({ ...step, ...step.span, start_revision: Math.max(1, revision + 1 - step.back) }));
          } else if ("congested" in step) watches[step.congested % watches.length]?.congest(step.is);
          else for (let count = 0; count < step.turns; count++) await turn();
        }
        for (const watch of watches) watch.congest(false);
        await bench.reached(watches);
        for (const { request, responses } of watches) {
          const got = await responses();
          const wanted = events
            .filter(({ key, revision }) => revision >= request.start_revision && isWithin(key, request))
            .filter(({ type }) => !request.filters.includes(`NO${type}`))
            .map(({ type, key, revision, before }) =>
              [type, key, revision, request.prev_kv ? before : undefined].join(),
            );
          const told = got.flatMap((response) => response.events);
          expect(
            told
              .map(({ type, kv, prev_kv }) => [type, kv?.key, kv?.mod_revision, prev_kv?.mod_revision].join())
              .join(" "),
          ).toBe(wanted.join(" "));
          for (const [at, { events: some, fragment }] of got.entries()) {
            const following = got[at + 1]?.events[0]?.kv?.mod_revision;
            if (fragment) expect([request.fragment, following !== undefined]).toEqual([true, true]);
            else expect(following).not.toBe(some.at(-1)?.kv?.mod_revision);
            if (request.fragment && some.length > 1)
              expect(encode("WatchResponse", { events: some }).length).toBeLessThan(FRAGMENT_BYTES);
          }
        }
      }),
      { numRuns: 60, seed: 1 },
    );
  });

  it("reads the history about once for all watchers that are behind", async () => {
    const bench = new Bench();
    for (let at = 0; at < 200; at++) bench.write(Array.from({ length: 100 }, (_, key) => put(`busy${key}`)));
    bench.write(Array.from({ length: 200 }, (_, key) => put(`quiet${key}`)));
    const watches = Array.from({ length: 200 }, (_, at) => bench.watch({ key: `quiet${at}`, start_revision: 2 + at }));
    await bench.reached(watches);
    for (const watch of watches) expect(await watch.responses()).toHaveLength(1);
    // One pass has 11 batches.
    expect(bench.reads).toBeLessThan(30);
  });

  it("offers a change to no watcher of another prefix", async () => {
    const bench = new Bench();
    const watches = Array.from({ length: 200 }, (_, at) => bench.watch({ key: `k${at}/`, range_end: `k${at}0` }));
    const sends = watches.map(({ watcher }) => vi.spyOn(watcher, "send"));
    bench.write([put("k7/a"), put("k70"), put("other")]);
    await bench.reached(watches);
    expect(sends.flatMap((send, at) => send.mock.calls.map(() => at))).toEqual([7]);
  });

  it("delays a purge for a watcher that reads, and only briefly for one that does not", async () => {
    const bench = new Bench();
    const watch = bench.watch({ key: "a" });
    watch.congest(true);
    for (let count = 0; count < 3; count++) bench.write([put("a")]);
    await vi.waitFor(() => expect(bench.feed.isLive(watch.watcher)).toBe(false), 60_000);
    const { revision } = bench;
    expect([0, 2_000].map((ms) => bench.feed.needs(revision, ms))).toEqual([true, false]);
    bench.peer.apply("Compact", { revision });
    bench.peer.apply("Purge", {});
    watch.congest(false);
    expect([2_000, 60_000].map((ms) => bench.feed.needs(revision, ms))).toEqual([true, false]);
    await vi.waitFor(() => expect(bench.feed.size).toBe(0), 60_000);
    expect(await watch.responses()).toMatchObject([{ canceled: true, compact_revision: revision }]);
  });
});

it("a watcher gets a few large revisions of the history in one response, as from etcd", async () => {
  const bench = new Bench();
  for (let at = 0; at < 10; at++) bench.write([put(`k${at}`, 1 << 20)]);
  const watch = bench.watch({ key: "k", range_end: "l", start_revision: 1 });
  await bench.reached([watch]);
  expect((await watch.responses()).map(({ events }) => events.length)).toEqual([10]);
});

it.each([false, true])(
  "a watcher that is up to date gets about 1 MiB at a time, also if congested: %s",
  async (isCongested) => {
    const bench = new Bench();
    const watch = bench.watch({ key: "k", range_end: "l" });
    watch.congest(isCongested);
    for (let at = 0; at < 6; at++) bench.write([put(`k${at}`, 400_000)]);
    bench.write([put("k6", 700_000), put("k7", 700_000)]);
    for (let count = 0; count < 5; count++) await turn();
    watch.congest(false);
    await bench.reached([watch]);
    const responses = await watch.responses();
    expect(responses.map(({ events }) => events.length)).toEqual([2, 2, 2, 2]);
    expect(responses.map(({ header }) => header?.revision)).toEqual([3, 5, 7, 8]);
  },
);
