import { strictOptions } from "../../base/options/option-names.ts";
import { BOOLEAN } from "../../base/options/option-types.ts";
import { below, type Random } from "../../base/random.ts";

/**
 * The network of the 6.5840 lab, with the lab's parameters. Every request is a call, and the caller is notified if it
 * fails: at once if the request or its reply was dropped, and after a delay if the other peer was unreachable.
 */
export interface LabrpcProfile {
  /** Requests take 0 to 26 ms, and one in ten requests and one in ten replies is dropped. Default false. */
  readonly unreliable?: boolean;
  /** Whether an undeliverable call fails after up to 7 s instead of up to 100 ms. Default false. */
  readonly longDelays?: boolean;
  /** Two of three replies that are not dropped take 200 to 2199 ms. Default false. */
  readonly longReordering?: boolean;
}

/** After `delayMs` the message arrives, or its loss is reported. */
interface LabrpcPlan {
  readonly delayMs: number;
  readonly drop: boolean;
}

const PROFILE = strictOptions<LabrpcProfile>("labrpc: ", {
  unreliable: BOOLEAN,
  longDelays: BOOLEAN,
  longReordering: BOOLEAN,
});
const AT_ONCE: LabrpcPlan = { delayMs: 0, drop: false };

/** Draws what happens to a request or a reply between peers that reach each other. */
export function labrpcPlan(kind: "request" | "reply", random: Random, profile: LabrpcProfile): LabrpcPlan {
  if (kind === "request") {
    if (!profile.unreliable) return AT_ONCE;
    return { delayMs: below(random, 27), drop: below(random, 1000) < 100 };
  }
  if (profile.unreliable && below(random, 1000) < 100) return { delayMs: 0, drop: true };
  if (profile.longReordering && below(random, 900) < 600) {
    return { delayMs: 200 + below(random, 1 + below(random, 2000)), drop: false };
  }
  return AT_ONCE;
}

/** Draws the time in milliseconds after which an undeliverable call fails. */
export function labrpcFailureMs(random: Random, profile: LabrpcProfile): number {
  return below(random, profile.longDelays ? 7000 : 100);
}

/**
 * Copies a profile.
 * @throws RaftError `ERR_INVALID_OPTION` for anything but an object, an unknown option or a value that is not a boolean.
 */
export function checkLabrpcProfile(profile: LabrpcProfile): LabrpcProfile {
  PROFILE.check(profile);
  return { ...profile };
}
