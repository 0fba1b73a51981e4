import type { RaftError } from "../../base/errors.ts";
import type { PeerId } from "../../raft/message.ts";
import type { Claim } from "../directory/disks/disks.ts";
import { disksOf } from "../directory/place.ts";
import type { Place } from "../shared/held-lock.ts";
import { fromErrorData } from "../shared/protocol.ts";

/** The access of one peer to its directory, in a cluster with `directories`. */
export interface DirectoryClaims {
  /** Call this before each start of the peer. @throws RaftError `ERR_DIRECTORY_ABSENT` */
  claim(): Promise<Claim>;
  /** Records on disk that the store exists. */
  markInitialized(): Promise<void>;
  /** Tests whether the disk still completes writes. If not, the claim ends. */
  probe(): void;
  /** Sets the function that is called when the directory of a claim has become absent. */
  onEnd(listener: (error: RaftError) => void): void;
}

/** Undefined if the cluster was opened with `directory`. */
export function claimsOf(place: Place, id: PeerId): DirectoryClaims | undefined {
  const disks = disksOf(place);
  if (disks === undefined) return undefined;
  let onEnd = (_error: RaftError): void => {};
  /** The hold whose end is awaited. */
  let watched: string | undefined;
  return {
    async claim() {
      const claim = await disks.call("claim", id);
      if (claim.hold !== watched) {
        watched = claim.hold;
        disks.call("holdEnd", claim.hold).then(
          (error) => watched === claim.hold && onEnd(fromErrorData(error)),
          // The whole cluster ends if that thread has.
          () => {},
        );
      }
      return claim;
    },
    markInitialized: () => disks.call("markInitialized", id),
    probe: () => void disks.call("probe", id).catch(() => {}),
    onEnd(listener) {
      onEnd = listener;
    },
  };
}
