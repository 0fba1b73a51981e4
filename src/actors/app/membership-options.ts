import * as v from "valibot";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { optionsObject } from "../../base/options/option-names.ts";
import { BOOLEAN, integerIn, MILLISECONDS, SIGNAL } from "../../base/options/option-types.ts";
import { parseStrictly } from "../../base/options/parse-strictly.ts";
import { isPeerRef, type PeerRef, peerIdOf } from "../../base/options/peer-ref.ts";
import { MAX_PEERS } from "../../cluster/directory/peer-names.ts";
import { path, peerRef } from "../../cluster/options/schema.ts";
import { refuseUnsetDirectory } from "../../cluster/options/unset-directory.ts";
import type { PeerId } from "../../raft/message.ts";

/** The cancellation and the timeout of a membership change, a leadership transfer or `Supervisor.snapshot`. */
export interface ChangeOptions {
  /** Rejects the call with `ERR_ABORTED` when it is aborted. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Rejects the call with `ERR_TIMEOUT` after this many milliseconds, including the wait for earlier changes. Default:
   * no limit while it makes progress, and 30 seconds without any. The rejection waits up to 3 seconds for the change
   * to be undone, and up to 10 for a write to a hung disk.
   */
  readonly timeoutMs?: number | undefined;
}

/** The new peer of `Supervisor.replacePeer`. */
export interface NewPeerOptions {
  /** Its name, which no peer of this cluster has ever had. Default: the next unused `p<n>`. */
  readonly id?: PeerRef | undefined;
  /** Where its folder is created: one of the cluster's `directories`, or a new one. */
  readonly directory?: string | URL | undefined;
}

/** The new peer of `Supervisor.addPeer`. */
export interface AddPeerOptions extends NewPeerOptions {
  /** Whether it stays a learner, which receives the log but neither votes nor leads. Default false. */
  readonly learner?: boolean | undefined;
}

const change = { signal: v.optional(SIGNAL), timeoutMs: v.optional(MILLISECONDS) };

const newPeer = {
  id: v.optional(peerRef),
  directory: v.optional(path("directory")),
};

const PLACE = "a path (for the default place, leave the option out)";

// Each of these throws RaftError `ERR_INVALID_OPTION`.

export function parseChangeOptions(options: unknown): ChangeOptions {
  return parse(change, options);
}

export function parseNewPeer(options: unknown) {
  refuseUnsetDirectory(options, PLACE);
  return parse(newPeer, options);
}

export function parseAddedPeer(options: unknown) {
  refuseUnsetDirectory(options, PLACE);
  return parse({ ...newPeer, learner: v.optional(BOOLEAN) }, options);
}

export function parseId(name: string, peer: unknown): PeerId {
  if (isPeerRef(peer)) return peerIdOf(peer);
  throw invalidOption(name, "the name or the handle of a peer", peer);
}

export function checkVoterCount(voters: number): void {
  parseStrictly(integerIn(1, MAX_PEERS, `a count from 1 to ${MAX_PEERS}`), voters, "voters");
}

function parse<Entries extends v.ObjectEntries>(entries: Entries, options: unknown) {
  return parseStrictly(optionsObject("", entries), options);
}
