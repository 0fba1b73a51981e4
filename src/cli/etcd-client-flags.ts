import { readFile } from "node:fs/promises";
import type { EtcdOptions } from "../services/hosts/index.ts";
import { UsageError } from "./usage.ts";

/** The options of the commands that connect to the etcd of hosts. */
export const ETCD_OPTIONS = {
  etcd: { type: "string" },
  prefix: { type: "string" },
  user: { type: "string" },
  cacert: { type: "string" },
  cert: { type: "string" },
  key: { type: "string" },
} as const;

export const ETCD_HELP = `  --etcd <addresses>  the members of the etcd cluster, comma-separated: http://etcd-1:2379,http://etcd-2:2379
  --prefix <prefix>   the prefix of all keys in etcd, such as stock/
  --user <name>       the etcd user. The password is read from the variable ETCD_PASSWORD
  --cacert <file>     the CA certificates with which to verify etcd
  --cert <file>       the certificate of this client
  --key <file>        the key of that certificate`;

/** The parsed values of {@link ETCD_OPTIONS}. */
export type EtcdValues = Partial<Record<keyof typeof ETCD_OPTIONS, string | undefined>>;

/** @throws UsageError if the addresses or the prefix are missing; file system errors, which name the file. */
export async function etcdOptionsOf(command: string, values: EtcdValues): Promise<EtcdOptions> {
  const { etcd, prefix, user: username, cacert, cert, key } = values;
  if (etcd === undefined) throw new UsageError(`${command}: --etcd is missing: the addresses of the etcd cluster`);
  if (prefix === undefined) throw new UsageError(`${command}: --prefix is missing: the prefix of the keys in etcd`);
  const password = process.env["ETCD_PASSWORD"] ?? "";
  return {
    hosts: etcd.split(",").map((host) => host.trim()),
    prefix,
    auth: username === undefined ? undefined : { username, password },
    credentials: [cacert, cert, key].some((file) => file !== undefined)
      ? { rootCertificate: await pem(cacert), certChain: await pem(cert), privateKey: await pem(key) }
      : undefined,
  };
}

async function pem(file: string | undefined): Promise<Uint8Array | undefined> {
  return file === undefined ? undefined : readFile(file);
}
