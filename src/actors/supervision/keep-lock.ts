import { LockKeeper } from "../directory/lock-keeper.ts";
import { disksOf } from "../directory/place.ts";
import { Fence } from "../shared/fence.ts";
import { type ErrorData, errorData, type SupervisorData } from "../shared/protocol.ts";

/**
 * Keeps renewing the directory's lock. While its ownership is uncertain, the shared fence is closed. With `directories`,
 * their own threads do that.
 * @param onLost called when the cluster must end, because another process has taken it over.
 */
export function keepLock({ lock, place, shared }: SupervisorData, onLost: (error: ErrorData) => void): void {
  const fence = new Fence(shared.fence);
  const lose = (error: ErrorData) => {
    fence.close();
    onLost(error);
  };
  if (lock === undefined) {
    disksOf(place)
      ?.call("guard", shared.fence)
      .then(lose, (error) => lose(errorData(error, "ERR_STOPPED")));
    return;
  }
  const keeper = new LockKeeper(lock, {
    onConfirmed: (at) => fence.open(at),
    onLost: (error) => lose(errorData(error, "ERR_DIRECTORY_IN_USE")),
  });
  keeper.start();
}
