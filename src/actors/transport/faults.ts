import { inspect } from "node:util";
import { RaftError } from "../../base/errors/errors.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { BOOLEAN, numberIn, optionType } from "../../base/options/option-types.ts";
import type { PeerId } from "../../raft/message.ts";
import { MAX_TIMER_MS } from "../../timers.ts";
import { checkLabrpcProfile, type LabrpcProfile } from "./labrpc.ts";

/** The faults of a link. They apply to each message independently and at random. An omitted fault does not occur. */
export interface LinkRule {
  /** Probability, 0 to 1, that a message is lost. */
  readonly drop?: number;
  /**
   * The delay of a message in milliseconds. From a range it is drawn uniformly, so messages may overtake each other.
   * A number is a fixed delay: `2` means `[2, 2]`.
   */
  readonly delayMs?: number | readonly [min: number, max: number];
  /** Probability that a message arrives twice. With `delayMs`, the copy's delay is drawn separately. */
  readonly duplicate?: number;
  /** Probability that a message is held back for 1 to 20 ms, so that later ones overtake it. */
  readonly reorder?: number;
  /** Whether all messages are lost. */
  readonly blocked?: boolean;
}

/** A rule as the table keeps it: valid, and with a range as its delay. */
export interface CheckedRule extends LinkRule {
  readonly delayMs?: readonly [min: number, max: number];
}

/** For how many milliseconds `reorder` holds a message back. */
export const REORDER_MS: readonly [min: number, max: number] = [1, 20];

const PROBABILITY = numberIn("a probability from 0 to 1", 0, 1);
const RULE = strictOptions<LinkRule>("rule.", {
  drop: PROBABILITY,
  delayMs: optionType(`milliseconds or [min, max], 0 <= min <= max <= ${MAX_TIMER_MS}`, isDelay),
  duplicate: PROBABILITY,
  reorder: PROBABILITY,
  blocked: BOOLEAN,
});
/** The rules of `drawNemesis`. Nobody chose their faults, so one that cannot apply to a call causes no warning. */
export const DRAWN_RULES = new WeakSet<LinkRule>();
const BLOCKED: CheckedRule = { blocked: true };

/** A fault that is in force, as the call of `faults` that has injected it. */
export type FaultCall = readonly [method: string, ...args: unknown[]];

/** The faults between a client and the peers: either the only peers it can reach, or a rule for all of them. */
type Reach = { readonly peers: ReadonlySet<PeerId> } | { readonly rule: CheckedRule };

/**
 * The faults that were injected between peers, and between clients and peers. The networks look them up for each message.
 *
 * A link is blocked if a partition, an isolation, `all` or `link` blocks it. For the other fields of a rule, `link` overrides `all`.
 * Clients are not peers, so only `client` applies to them.
 */
export class FaultTable {
  #peers: readonly PeerId[];
  /** Two peers reach each other if some group contains both. The last has those that were not named. Undefined if there is no partition. */
  #groups: readonly Set<PeerId>[] | undefined;
  readonly #connected: Set<PeerId>;
  #all: CheckedRule | undefined;
  readonly #links = new Map<PeerId, Map<PeerId, CheckedRule>>();
  readonly #clients = new Map<string, Reach>();
  #profile: LabrpcProfile | undefined;

  constructor(peers: readonly PeerId[]) {
    this.#peers = [...peers];
    this.#connected = new Set(peers);
  }

  /** The peers that are not isolated. It is always the same set, which changes with the peers and the faults. */
  get connected(): ReadonlySet<PeerId> {
    return this.#connected;
  }

  /** Follows a change of the peers. In a partition, a new peer is among those that were not named. */
  setPeers(peers: readonly PeerId[]): void {
    for (const peer of peers.filter((given) => !this.#peers.includes(given))) {
      this.#connected.add(peer);
      this.#groups?.at(-1)?.add(peer);
    }
    for (const peer of this.#peers.filter((known) => !peers.includes(known))) {
      this.#connected.delete(peer);
      this.#links.delete(peer);
      for (const others of [...(this.#groups ?? []), ...this.#links.values()]) others.delete(peer);
    }
    this.#peers = [...peers];
  }

  /** Whether `client` has set a fault for any client. */
  get hasClientFaults(): boolean {
    return this.#clients.size > 0;
  }

  /** The rule that `all` has set. Empty if there is none. */
  get ruleOfAllLinks(): CheckedRule {
    return this.#all ?? {};
  }

  /** The rules and the profile that are in force. The partition and the isolations are left out. */
  get inForce(): FaultCall[] {
    const calls: FaultCall[] = [];
    for (const [name, reach] of this.#clients)
      calls.push(["client", name, "rule" in reach ? reach.rule : [...reach.peers]]);
    if (this.#all !== undefined) calls.push(["all", this.#all]);
    if (Object.values(this.#profile ?? {}).some(Boolean)) calls.push(["labrpc", this.#profile]);
    for (const [from, links] of this.#links) for (const [to, rule] of links) calls.push(["link", from, to, rule]);
    return calls;
  }

  /** How the lab's network is emulated. Undefined if it is not. */
  get profile(): LabrpcProfile | undefined {
    return this.#profile;
  }

  /**
   * Blocks both directions between peers that share no group. Replaces the previous partition. The peers that are not named form one
   * more group, and a peer in two groups is a bridge between them. Without groups the partition ends.
   * @throws RaftError `ERR_UNKNOWN_PEER`
   */
  partition(...groups: readonly (readonly PeerId[])[]): void {
    const sets = groups.map((group) => new Set(this.#checkPeers(group)));
    const rest = this.#peers.filter((peer) => !sets.some((set) => set.has(peer)));
    this.#groups = sets.length === 0 ? undefined : [...sets, new Set(rest)];
  }

  /**
   * Blocks all links of a peer in both directions, until `connect`.
   * @throws RaftError `ERR_UNKNOWN_PEER`
   */
  isolate(id: PeerId): void {
    this.#connected.delete(this.#checkPeer(id));
  }

  /**
   * Undoes `isolate`: the peer can again reach all peers that are not isolated. A partition stays in force.
   * @throws RaftError `ERR_UNKNOWN_PEER`
   */
  connect(id: PeerId): void {
    this.#connected.add(this.#checkPeer(id));
  }

  /** Removes the partition, all isolations and all rules, including those of clients. The `labrpc` profile stays. */
  heal(): void {
    this.#groups = undefined;
    for (const peer of this.#peers) this.#connected.add(peer);
    this.#all = undefined;
    this.#links.clear();
    this.#clients.clear();
  }

  /**
   * Sets the rule of the link from one peer to another, in this direction only. `{}` removes it.
   * @throws RaftError `ERR_UNKNOWN_PEER`, `ERR_INVALID_OPTION`
   */
  link(from: PeerId, to: PeerId, rule: LinkRule): void {
    this.#checkPeer(from);
    this.#checkPeer(to);
    if (from === to) throw new RaftError("ERR_INVALID_OPTION", `A link joins two peers, got "${from}" twice.`);
    const checked = checkRule(rule);
    const links = this.#links.get(from) ?? new Map<PeerId, CheckedRule>();
    if (isEmpty(checked)) links.delete(to);
    else links.set(to, checked);
    if (links.size === 0) this.#links.delete(from);
    else this.#links.set(from, links);
  }

  /**
   * Sets the rule of all links between peers. `{}` removes it.
   * @throws RaftError `ERR_INVALID_OPTION`
   */
  all(rule: LinkRule): void {
    const checked = checkRule(rule);
    this.#all = isEmpty(checked) ? undefined : checked;
  }

  /**
   * Sets which peers a client can reach, or the rule between it and all peers. `[]` cuts the client off, and `{}`
   * removes its faults.
   * @throws RaftError `ERR_UNKNOWN_PEER`, `ERR_INVALID_OPTION`
   */
  client(name: string, reach: readonly PeerId[] | LinkRule): void {
    if (typeof name !== "string" || name === "") {
      throw invalidOption("client", "a name", name);
    }
    if (isList(reach)) {
      this.#clients.set(name, { peers: new Set(this.#checkPeers(reach)) });
      return;
    }
    const rule = checkRule(reach);
    if (DRAWN_RULES.has(reach)) DRAWN_RULES.add(rule);
    if (isEmpty(rule)) this.#clients.delete(name);
    else this.#clients.set(name, { rule });
  }

  /**
   * Emulates the lab's network, in addition to all rules. Undefined turns that off.
   * @throws RaftError `ERR_INVALID_OPTION`
   */
  labrpc(profile: LabrpcProfile | undefined): void {
    this.#profile = profile === undefined ? undefined : checkLabrpcProfile(profile);
  }

  /** The rule that applies from one peer to another. Undefined if there is none. */
  rule(from: PeerId, to: PeerId): CheckedRule | undefined {
    const all = this.#all;
    const link = this.#links.get(from)?.get(to);
    if (all?.blocked || link?.blocked || this.#isCut(from, to)) return BLOCKED;
    if (all === undefined) return link;
    return link === undefined ? all : { ...all, ...link };
  }

  /** Whether any message can get from one peer to another. */
  reaches(from: PeerId, to: PeerId): boolean {
    const rule = this.rule(from, to);
    return !rule?.blocked && rule?.drop !== 1;
  }

  /** The rule that applies between a client and a peer, in both directions. Undefined if there is none. */
  clientRule(name: string, peer: PeerId): CheckedRule | undefined {
    const reach = this.#clients.get(name);
    if (reach === undefined) return undefined;
    if ("rule" in reach) return reach.rule;
    return reach.peers.has(peer) ? undefined : BLOCKED;
  }

  #isCut(from: PeerId, to: PeerId): boolean {
    const connected = this.#connected;
    if (connected.size < this.#peers.length && !(connected.has(from) && connected.has(to))) return true;
    return this.#groups !== undefined && !this.#groups.some((group) => group.has(from) && group.has(to));
  }

  #checkPeer(id: PeerId): PeerId {
    if (this.#peers.includes(id)) return id;
    const names = this.#peers.map((peer) => `"${peer}"`).join(", ");
    throw new RaftError("ERR_UNKNOWN_PEER", `No peer is named ${inspect(id)}; there are ${names}.`);
  }

  #checkPeers(ids: readonly PeerId[]): readonly PeerId[] {
    if (!isList(ids)) throw invalidOption("peers", "a list of peers", ids);
    for (const id of ids) this.#checkPeer(id);
    return ids;
  }
}

/** `Array.isArray`, which does not narrow read-only arrays. */
function isList(value: readonly PeerId[] | LinkRule): value is readonly PeerId[] {
  return Array.isArray(value);
}

function isEmpty(rule: LinkRule): boolean {
  return Object.keys(rule).length === 0;
}

/** Copies a rule without its undefined fields. @throws RaftError `ERR_INVALID_OPTION` that quotes the invalid field. */
function checkRule(rule: LinkRule): CheckedRule {
  RULE.check(rule);
  const fields = Object.entries(rule).filter(([, value]) => value !== undefined);
  return Object.fromEntries(fields.map(([name, value]) => [name, name === "delayMs" ? rangeOf(value) : value]));
}

/** A copy of a range, or the range of a fixed delay. */
function rangeOf(delay: unknown): unknown[] {
  return Array.isArray(delay) ? [...delay] : [delay, delay];
}

function isDelay(value: unknown): boolean {
  const range = rangeOf(value);
  if (range.length !== 2) return false;
  const [min, max] = range;
  return typeof min === "number" && typeof max === "number" && min >= 0 && min <= max && max <= MAX_TIMER_MS;
}
