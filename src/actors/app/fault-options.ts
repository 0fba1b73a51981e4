import { invalidOption } from "../../base/options/invalid-option.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import { numberIn, oneOf } from "../../base/options/option-types.ts";
import { isPeerRef, type PeerRef, peerIdOf } from "../../base/options/peer-ref.ts";
import type { PeerId } from "../../raft/message.ts";
import type { DiskFault } from "../shared/disk-faults.ts";
import type { LinkRule } from "../transport/faults.ts";
import type { ClockFault, ScriptedFaults } from "./fault-control.ts";

const MAX_DELAY_MS = 60_000;
/** Fifty years, which keeps the clock after 1970. */
const MAX_OFFSET_MS = 50 * 365.25 * 86_400_000;

const DELAY = numberIn(`milliseconds from 0 to ${MAX_DELAY_MS}`, 0, MAX_DELAY_MS);
const OFFSET = numberIn("milliseconds, at most 50 years in either direction", -MAX_OFFSET_MS, MAX_OFFSET_MS);
const DISK = strictOptions<DiskFault>("disk: ", { delayMs: DELAY, fail: oneOf("full", "error") });
const CLOCK = strictOptions<ClockFault>("clock: ", { offsetMs: OFFSET });

/** Lets faults that take ids take handles too. It leaves invalid arguments for them to refuse. */
export function takingHandles(faults: ScriptedFaults<PeerId>): ScriptedFaults {
  return {
    ...faults,
    partition: (...groups) => faults.partition(...groups.map(idsOf<never>)),
    isolate: takingOnePeer("isolate", faults.isolate),
    connect: takingOnePeer("connect", faults.connect),
    heal(...extra: unknown[]) {
      const peer = extra.flat().find(isPeerRef);
      if (!peer) return faults.heal();
      const expected = "no argument, since it heals all peers (connect takes one)";
      return Promise.reject(invalidOption("heal", expected, peerIdOf(peer)));
    },
    link: (from, to, rule) => faults.link(peerIdOf(from), peerIdOf(to), rule),
    client: (name, reach) => faults.client(name, idsOf<LinkRule>(reach)),
    disk: (peer, fault) => faults.disk(peerIdOf(peer), fault),
  };
}

/** Lets a function take a handle for its id, and refuse a second peer. `map` and `forEach` pass a collection last. */
export function takingOnePeer<Result>(name: string, act: (id: string) => Promise<Result>) {
  return (peer: PeerRef, ...extra: PeerRef[]): Promise<Result> => {
    if (!isPeerRef(extra.at(-1))) return act(peerIdOf(peer));
    return Promise.reject(invalidOption(name, "one peer for each call", [peer, ...extra].map(peerIdOf)));
  };
}

function idsOf<Other>(peers: readonly PeerRef[] | Other): readonly string[] | Other {
  return Array.isArray(peers) ? peers.map(peerIdOf) : ((isPeerRef(peers) ? peerIdOf(peers) : peers) as Other);
}

/** Copies the argument of `faults.disk`. @throws RaftError `ERR_INVALID_OPTION` */
export function parseDiskFault(fault: DiskFault): DiskFault {
  DISK.check(fault);
  return { delayMs: fault.delayMs ?? 0, fail: fault.fail };
}

/** The offset that `faults.clock` sets, in whole milliseconds. @throws RaftError `ERR_INVALID_OPTION` */
export function parseClockFault(fault: ClockFault): number {
  CLOCK.check(fault);
  return Math.round(fault.offsetMs ?? 0);
}
