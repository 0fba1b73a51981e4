import { readFile } from "node:fs/promises";
import type { Command } from "commander";
import type { EtcdOptions } from "../../services/hosts/index.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { asPath } from "../values.ts";

/** The values of the options that {@link withEtcdOptions} declares. */
export type EtcdValues = Partial<Record<"etcd" | "prefix" | "user" | "cacert" | "cert" | "key", string>>;

/** Declares the options with which a command connects to the etcd of hosts. */
export function withEtcdOptions(command: Command): Command {
  return command
    .option("--etcd <addresses>", "the members of the etcd cluster: http://etcd-1:2379,http://etcd-2:2379")
    .option("--prefix <prefix>", "the prefix of all keys in etcd, such as stock/")
    .option("--user <name>", "the etcd user. The password is read from the variable ETCD_PASSWORD")
    .option("--cacert <file>", "the CA certificates with which to verify etcd", asPath)
    .option("--cert <file>", "the certificate of this client", asPath)
    .option("--key <file>", "the key of that certificate", asPath);
}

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
