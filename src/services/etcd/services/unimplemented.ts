import { EtcdError } from "../errors.ts";

/** The etcd methods that flotilla does not implement, and what to do instead. */
const UNIMPLEMENTED: Readonly<Record<string, string>> = {
  "Cluster/MemberUpdate": "the members communicate in memory, so there are no peer URLs to update",
  "Maintenance/Downgrade": "there is no earlier version of the store to downgrade to",
};

/** @param path such as "/etcdserverpb.Cluster/MemberUpdate", or the JSON gateway's path. */
export function unimplemented(path: string): EtcdError {
  const advice = UNIMPLEMENTED[path.slice(path.indexOf(".") + 1)];
  return new EtcdError(
    "UNIMPLEMENTED",
    `flotilla does not implement ${path}${advice === undefined ? "" : `: ${advice}`}`,
  );
}
