import * as v from "valibot";
import { parseStrictly } from "../../base/options/parse-strictly.ts";
import { platform } from "../../base/system/platform.ts";

/** How many peers a cluster may have at one time. */
export const MAX_PEERS = 64;
/** The names that the default of the option `peers` stands for. */
export const DEFAULT_PEERS: readonly string[] = numberedPeers(3);

/** The names p1, p2, and so on. */
export function numberedPeers(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `p${at + 1}`);
}

/** Valid peer names. Each becomes the name of a folder. */
const PEER_NAME = /^[A-Za-z0-9_-][A-Za-z0-9_.-]{0,63}$/;
/** Names of files beside the peers' folders, and keys that are unsafe in an object. */
const RESERVED_NAMES = ["lock", "cluster.json", "__proto__", "constructor", "prototype"];

/** The schema of a peer's name. Each message describes the expected value. */
export const peerName = v.pipe(
  v.string("a name"),
  v.regex(PEER_NAME, "a name of up to 64 letters, digits, _, - and ., not starting with a dot"),
  v.check((name) => !RESERVED_NAMES.includes(name.toLowerCase()), `a name other than ${RESERVED_NAMES.join(", ")}`),
  v.check(
    (name) => !platform.reservedNames?.test(name),
    "a name that Windows allows for a folder: not ending in a dot, and not that of a device, such as con, aux or nul",
  ),
);

/** @throws RaftError `ERR_INVALID_OPTION` unless a peer may have this name. */
export function checkPeerName(id: unknown): void {
  parseStrictly(peerName, id, "id");
}
