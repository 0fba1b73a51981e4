import { OBJECT_VERSIONS } from "../../../machine/offers.ts";
import { Host } from "../../hosts/host.ts";
import { decodeJson, type Guard, type Manifest } from "../../hosts/layout.ts";
import { at } from "../../hosts/move.ts";
import type { HostOptions } from "../../hosts/options.ts";
import { needsUpgrade } from "../format/start-host.ts";
import { nothingToRead, wouldUpgrade } from "../store/format-errors.ts";
import { STORE_FORMAT } from "../store/protocol.ts";

/**
 * Starts a host for `readOnly`. Joining would create the log of an empty prefix, and take one of an earlier format over
 * from its hosts, so the prefix is examined first.
 * @throws RaftError `ERR_READ_ONLY`, and as `Host.start` does.
 */
export async function startReadOnlyHost(options: HostOptions): Promise<Host> {
  const place = `the prefix ${JSON.stringify(options.etcd.prefix)} in etcd`;
  await at(options.etcd, new AbortController().signal, async ({ requests, layout }) => {
    const read = async <Value extends Guard | Manifest>(key: string) => {
      const [found] = (await requests.call("Range", { key })).kvs;
      return found && decodeJson<Value>(key, found.value);
    };
    const guard = await read<Guard>(layout.guard);
    if (guard === undefined) throw nothingToRead(place);
    // A prefix that was moved from a directory does not record its code until a host joins.
    const version = (guard.code ?? (await read<Manifest>(layout.manifest)))?.version ?? 0;
    if (version < OBJECT_VERSIONS + STORE_FORMAT && !guard.isFilling) throw wouldUpgrade(place, version);
  });
  return Host.start(options).catch((error: unknown) => {
    throw needsUpgrade(error) ? wouldUpgrade(place) : error;
  });
}
