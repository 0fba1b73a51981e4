import type { Channel } from "./store-client.ts";

/**
 * A channel that opens another session after a request has failed. A session cannot continue when etcd was restored from a
 * backup: it waits for entries and sequence numbers that no longer exist. The executor of a shared object does not rely on
 * the order between sessions, since a late commit is a write like those of other hosts.
 */
export function renewingChannel(open: () => Channel): Channel {
  let session = open();
  const renew = (error: unknown): never => {
    session = open();
    throw error;
  };
  return {
    propose: (command, options) => session.propose(command, options).catch(renew),
    read: (query, options) => session.read(query, options).catch(renew),
  };
}
