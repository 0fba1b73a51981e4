import { type LabrpcProfile, labrpcFailureMs, labrpcPlan } from "../../../actors/transport/labrpc.ts";
import type { Reply, Request } from "./events.ts";
import type { Sandbox } from "./sandbox.ts";
import { sizeOf } from "./shapes.ts";

/** How often labrpc checks whether a peer whose handler has not returned is still reachable. */
const CHECK_MS = 100;

/** The lab's network, labrpc, between the peers of a sandbox. */
export class Network {
  profile: LabrpcProfile = {};
  readonly isolated = new Set<number>();
  /** The side of a partition that each peer is on. Empty if there is none. */
  sides: readonly number[] = [];
  /** All requests, delivered or not. */
  rpcs = 0;
  /** The size of these requests, and of the delivered replies. */
  bytes = 0;
  /** How many requests were delivered to each peer. */
  readonly received: number[] = [];
  readonly #sandbox: Sandbox;

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
    sandbox.transport = (request) => this.#carry(request);
  }

  /** Whether no isolation or partition separates two peers. */
  connects(from: number, to: number): boolean {
    return !this.isolated.has(from) && !this.isolated.has(to) && this.sides[from] === this.sides[to];
  }

  async #carry(request: Request): Promise<Reply | undefined> {
    const sandbox = this.#sandbox;
    const { random } = sandbox;
    const { from, to } = request;
    const { profile } = this;
    this.rpcs++;
    this.bytes += sizeOf(request.args);
    const [caller, callee] = [sandbox.incarnationOf(from), sandbox.incarnationOf(to)];
    const isLinked = () =>
      this.connects(from, to) && sandbox.incarnationOf(from) === caller && sandbox.incarnationOf(to) === callee;
    // The time in which the lab switches between goroutines. It reorders requests that are sent together.
    const hop = (ms: number) => sandbox.sleep(ms + 0.01 + 0.03 * random());

    if (callee === undefined || !isLinked()) return void (await hop(labrpcFailureMs(random, profile)));
    const there = labrpcPlan("request", random, profile);
    await hop(there.delayMs);
    if (there.drop || sandbox.incarnationOf(to) !== callee) return undefined;
    this.received[to] = (this.received[to] ?? 0) + 1;
    let reply: Reply | undefined;
    const handled = sandbox.deliver(request).then((result) => (reply = result));
    await hop(0);
    while (reply === undefined && isLinked()) await Promise.race([handled, sandbox.sleep(CHECK_MS)]);
    const back = labrpcPlan("reply", random, profile);
    if (back.drop || !isLinked()) return undefined;
    if (back.delayMs > 0) await sandbox.sleep(back.delayMs);
    this.bytes += sizeOf(reply);
    return reply;
  }
}
