import type { Random } from "../../../../base/random.ts";
import type { Test } from "../sandbox.ts";
import type { SteppedCluster } from "./stepped-cluster.ts";
import type { Step } from "./steps.ts";

/** For each kind of step, the part that introduces it and the range of its weight. */
const KINDS: readonly (readonly [Step["kind"], Test["part"], least: number, most: number])[] = [
  ["round", "3A", 10, 10],
  ["deliver", "3A", 0, 10],
  ["lose", "3A", 0, 1],
  ["burst", "3A", 0, 4],
  ["flush", "3A", 0, 3],
  ["timer", "3A", 0, 3],
  ["start", "3B", 2, 7],
  ["crash", "3C", 0, 2],
  ["crashAtSave", "3C", 0, 3],
  ["snapshot", "3D", 1, 4],
];

/**
 * Draws random steps that suit the cluster's state. Each run has its own mix, and omits some kinds altogether, since
 * one kind often undoes what another has prepared (swarm testing, Groce et al., 2012).
 */
export function* drawSteps(
  cluster: SteppedCluster,
  { part, peers }: Pick<Test, "part" | "peers">,
  random: Random,
): Generator<Step> {
  const below = (limit: number) => Math.floor(random() * limit);
  const pick = <Item>(items: readonly Item[]) => items[below(items.length)];
  const kinds = KINDS.filter(([, from]) => from <= part).flatMap(([kind, , least, most]) =>
    Array.from({ length: random() < 0.25 ? least : least + Math.ceil(random() * (most - least)) }, () => kind),
  );
  /** How likely a round is a leader's, and not an election. */
  const stability = part === "3A" ? 0.5 * random() : 0.5 + 0.45 * random();
  /** How likely a round reaches a peer. */
  const reach = 0.4 + 0.55 * random();
  const pauseMs = random() < 0.4 ? 3_000 : 0;
  const all = Array.from({ length: peers }, (_, peer) => peer);
  /** No round reaches this peer for a while, so that it falls behind. */
  let isolated: number | undefined;
  let peer = 0;

  for (;;) {
    if (random() < 0.08) isolated = random() < 0.5 ? below(peers) : undefined;
    // Many mistakes need several things to happen to one peer.
    if (random() < 0.7) peer = below(peers);
    const [kind, leader] = [pick(kinds), pick(cluster.leaders)];
    switch (kind) {
      case "round": {
        const sender = random() < stability ? (leader ?? peer) : peer;
        const reaches = all.filter((to) => to !== sender && to !== isolated && random() < reach);
        const hops = pick([1, 2, 2, 3, 6, 6]) ?? 0;
        yield { kind, peer: sender, reaches, hops, pauseMs: sender === leader ? 0 : pauseMs };
        break;
      }
      case "deliver":
      case "lose": {
        const message = cluster.addressAt(random() ** 2);
        if (message !== undefined) yield { kind, message };
        break;
      }
      case "start":
        if (leader !== undefined) yield { kind, peer: random() < 0.9 ? leader : peer };
        break;
      case "flush":
      case "timer":
      case "crash":
        yield { kind, peer };
        break;
      case "burst": {
        // Two rivals seldom send at the same time by chance.
        const rivals = random() < stability ? [] : all.filter((other) => other !== peer).slice(-2);
        for (const rival of rivals) yield { kind: "round", peer: rival, reaches: [], hops: 1 };
        yield { kind, peer, count: 2 + below(3) };
        break;
      }
      case "crashAtSave":
      case "snapshot":
        yield { kind, peer, count: 1 + below(4) };
    }
  }
}
