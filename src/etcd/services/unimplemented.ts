import { EtcdError } from "../errors.ts";

const FIXED = "the members of a cluster are fixed: start a new one with the number of members that you need";

/** The etcd methods that flotilla does not implement, and what to do instead. */
const UNIMPLEMENTED: Readonly<Record<string, string>> = {
  "Cluster/MemberAdd": FIXED,
  "Cluster/MemberRemove": FIXED,
  "Cluster/MemberUpdate": FIXED,
  "Cluster/MemberPromote": FIXED,
  "Maintenance/MoveLeader":
    "leadership cannot be transferred: pause or crash the leader, and the others elect a new one",
  "Maintenance/Downgrade": "there is no earlier version of the store to downgrade to",
};

/** @param path such as "/etcdserverpb.Cluster/MemberAdd", or the JSON gateway's path. */
export function unimplemented(path: string): EtcdError {
  const advice = UNIMPLEMENTED[path.slice(path.indexOf(".") + 1)];
  return new EtcdError(
    "UNIMPLEMENTED",
    `flotilla does not implement ${path}${advice === undefined ? "" : `: ${advice}`}`,
  );
}
