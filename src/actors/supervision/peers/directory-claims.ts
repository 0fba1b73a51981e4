import { fromErrorData } from "../../../base/errors/error-data.ts";
import type { RaftError } from "../../../base/errors/errors.ts";
import type { Claim, ClusterDirectories } from "../../../cluster/directory/cluster-directories.ts";
import type { PeerId } from "../../../raft/message.ts";

/** The access of one peer to its directory. */
export interface DirectoryClaims {
  /** Call this before each start of the peer. @throws RaftError `ERR_DIRECTORY_ABSENT` */
  claim(): Promise<Claim>;
  /** See `ClusterDirectories.markInitialized`. */
  markInitialized(voters: readonly PeerId[]): Promise<void>;
  /** Tests whether the disk still completes writes. If not, the claim ends. */
  probe(): void;
  /** Sets the function that is called when the directory of a claim has become absent. */
  onEnd(listener: (error: RaftError) => void): void;
}

export function claimsOf(directories: ClusterDirectories, id: PeerId): DirectoryClaims {
  let onEnd = (_error: RaftError): void => {};
  /** The hold whose end is awaited. */
  let watched: string | undefined;
  return {
    async claim() {
      const claim = await directories.claim(id);
      if (claim.hold !== watched) {
        watched = claim.hold;
        directories.holdEnd(claim.hold).then(
          (error) => watched === claim.hold && onEnd(fromErrorData(error)),
          // If the directories' thread has exited, the whole cluster stops.
          () => {},
        );
      }
      return claim;
    },
    markInitialized: (voters) => directories.markInitialized(id, voters),
    probe: () => void directories.probe(id).catch(() => {}),
    onEnd(listener) {
      onEnd = listener;
    },
  };
}
