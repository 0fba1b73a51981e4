import { RaftError } from "../../../base/errors/errors.ts";
import { Host } from "../../hosts/host.ts";
import { decodeJson, type Guard, type Manifest, PREFIX_FORMAT } from "../../hosts/layout.ts";
import { at } from "../../hosts/moving/move.ts";
import type { HostOptions } from "../../hosts/options.ts";
import { needsUpgrade } from "../upgrade/start-host.ts";
import { nothingToRead, requireCurrentFormat, SEE_MANUAL, wouldUpgrade } from "../upgrade/store/format-errors.ts";

/**
 * Starts a host for `readOnly`. Joining would create the log of an empty prefix, and raise an earlier format of the
 * prefix or of its objects, so the prefix is examined first.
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
    if (guard.isFilling) return;
    // A prefix that was moved from a directory does not record its code until a host joins.
    const version = (guard.code ?? (await read<Manifest>(layout.manifest)))?.version ?? 0;
    requireCurrentFormat(place, version);
    if (guard.format < PREFIX_FORMAT) throw wouldRaise(place, guard.format);
  });
  return Host.start(options).catch((error: unknown) => {
    throw needsUpgrade(error) ? wouldUpgrade(place) : error;
  });
}

function wouldRaise(place: string, format: number): RaftError {
  const problem = `${place} has format ${format}, and readOnly: true does not upgrade that to format ${PREFIX_FORMAT}`;
  const advice = "use the version of flotilla that wrote it, or stop its hosts and open it once without readOnly";
  return new RaftError("ERR_READ_ONLY", `${problem}: ${advice}. ${SEE_MANUAL}`);
}
