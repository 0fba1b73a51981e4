import { type Clock, sleep } from "../../../base/time/clock.ts";
import { EtcdError } from "../../etcd/errors.ts";
import type { Fields, Message, MethodName, RequestOf, ResponseOf } from "../../etcd/proto/messages.ts";
import { type Etcd, REQUEST_TIMEOUT_MS, type Watcher } from "./etcd.ts";

/** How long the members are probed before requests move to the next one anyway, in milliseconds. */
const PROBING_MS = 2_000;
/** The pause after a failed probe, and the head start of the other members over the one that has failed. */
const PAUSE_MS = 100;

/** Requests to single members, which are numbered from 0. The methods throw EtcdError. */
export interface MemberLinks {
  readonly count: number;
  call<Name extends MethodName>(
    member: number,
    method: Name,
    request: Fields<RequestOf<Name>>,
    timeoutMs: number,
    isBulk?: boolean,
  ): Promise<Message<ResponseOf<Name>>>;
  /** See `Etcd.watch`. */
  watch(member: number, request: Fields<"WatchCreateRequest">, watcher: Watcher): () => void;
  /** Resolves if the member answers a linearizable read, even with a refusal, which shows that it has a quorum. */
  probe(member: number, timeoutMs: number): Promise<void>;
  defragment(member: number): Promise<void>;
}

/**
 * Sends all requests to one member. After a failure it probes all members, and continues with the first that answers.
 * A silent member never answers, so it is not chosen again, however many requests report a failure.
 */
export class Failover implements Etcd {
  readonly #links: MemberLinks;
  readonly #clock: Clock;
  #member: number;
  /** Resolves when a member has been chosen. Undefined unless the members are being probed. */
  #choosing: Promise<void> | undefined;

  /** @param random from 0 to 1. It chooses the first member, which spreads the hosts over them. */
  constructor(links: MemberLinks, clock: Clock, random: number) {
    this.#links = links;
    this.#clock = clock;
    this.#member = Math.floor(random * links.count);
  }

  async call<Name extends MethodName>(
    method: Name,
    request: Fields<RequestOf<Name>>,
    timeoutMs = REQUEST_TIMEOUT_MS,
    isBulk = false,
  ): Promise<Message<ResponseOf<Name>>> {
    if (this.#choosing !== undefined) await this.#choosing;
    return this.#links.call(this.#member, method, request, timeoutMs, isBulk);
  }

  /** A defragmentation may take minutes, so a member is probed first. */
  async defragment(): Promise<void> {
    let failure: unknown;
    for (let member = 0; member < this.#links.count; member++) {
      try {
        await this.#links.probe(member, REQUEST_TIMEOUT_MS);
        await this.#links.defragment(member);
      } catch (error) {
        failure = error;
      }
    }
    if (failure !== undefined) throw failure;
  }

  watch(request: Fields<"WatchCreateRequest">, watcher: Watcher): () => void {
    let state: "creating" | "created" | "over" = "creating";
    let cancel = () => {};
    const end = () => {
      state = "over";
      cancel();
    };
    const onEnd = (error: EtcdError) => {
      if (state === "over") return;
      end();
      watcher.onEnd(error);
    };
    const onResponse = (response: Message<"WatchResponse">) => {
      if (state === "over") return;
      state = "created";
      watcher.onResponse(response);
    };
    void Promise.resolve(this.#choosing).then(async () => {
      if (state === "over") return;
      cancel = this.#links.watch(this.#member, request, { onResponse, onEnd });
      await sleep(this.#clock, REQUEST_TIMEOUT_MS);
      if (state === "creating") onEnd(new EtcdError("DEADLINE_EXCEEDED", "the watch was not created in time"));
    });
    return end;
  }

  nextMember(): void {
    if (this.#links.count > 1) this.#choosing ??= this.#choose();
  }

  async #choose(): Promise<void> {
    const { count } = this.#links;
    const failed = this.#member;
    const until = this.#clock.now() + PROBING_MS;
    let isChosen = false;
    const probe = async (member: number): Promise<number> => {
      if (member === failed) await sleep(this.#clock, PAUSE_MS);
      while (!isChosen && this.#clock.now() < until) {
        try {
          await this.#links.probe(member, until - this.#clock.now());
          return member;
        } catch {
          // An election fails the reads that wait for it.
          await sleep(this.#clock, PAUSE_MS);
        }
      }
      return (failed + 1) % count;
    };
    this.#member = await Promise.race(Array.from({ length: count }, (_, member) => probe(member)));
    isChosen = true;
    this.#choosing = undefined;
  }
}
