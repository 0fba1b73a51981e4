import { randomUUID } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { BenchContext } from "../../src/tools/bench/harness/bench.ts";
import { subfolder } from "../../src/tools/bench/harness/folder.ts";
import { type Program, startProcess } from "../../src/tools/bench/harness/process.ts";
import { type Minio, s3Env } from "../../test/cluster/archive/fixtures/minio.ts";
import { BUILD } from "../helpers/measured.mjs";
import { type Forked, forkSubject } from "../helpers/subject.ts";
import type { Setup, Shop } from "./shop-process.ts";

/** What every part of the benchmark needs. */
export interface Lab extends BenchContext {
  readonly minio: Minio;
  /** See `Setup`. */
  readonly textBytes: number;
  /** The path of better-sqlite3. Undefined unless it and Litestream are installed. */
  readonly sqlite: string | undefined;
}

/** A machine with the service: an empty directory, and a process that has not opened it yet. */
export interface Site extends AsyncDisposable {
  readonly shop: Forked<Shop>;
  /** Starts `litestream replicate`, with its default settings. */
  replicate(url: string, ...flags: string[]): Promise<Program>;
  /** Runs `litestream restore`. */
  restore(url: string): Promise<void>;
}

/** The URL of an archive that is empty. */
export function newArchive({ minio }: Lab): string {
  return `${minio.url}/${randomUUID()}`;
}

/** @param port where it finds the store. */
export async function startSite(
  lab: Lab,
  series: Setup["series"],
  orders: number,
  port = lab.minio.port,
): Promise<Site> {
  const folder = await subfolder(lab);
  const [config, database] = [join(folder.path, "litestream.yml"), join(folder.path, "orders.db")];
  const env = s3Env(port);
  const path = series === "sqlite" ? (lab.sqlite ?? "") : BUILD;
  const setup: Setup = { series, path, directory: folder.path, orders, textBytes: lab.textBytes, env };
  const program = join(lab.folder, "shop-process.mjs");
  const shop = await forkSubject<Shop>(program, setup, { execArgv: [], signal: lab.signal });

  async function litestream(command: string, url: string, args: readonly string[]): Promise<Program> {
    const replica = { url, endpoint: `http://127.0.0.1:${port}`, region: "us-east-1", "force-path-style": true };
    await writeFile(config, JSON.stringify({ dbs: [{ path: database, replica }] }));
    // Litestream 0.5.10 fails to start with a bundle of certificates, which plain HTTP does not need.
    return startProcess("litestream", [command, "-config", config, ...args], { env: { ...env, AWS_CA_BUNDLE: "" } });
  }

  return {
    shop,
    replicate: (url, ...flags) => litestream("replicate", url, flags),
    restore: async (url) => void (await (await litestream("restore", url, [database])).finish(lab.signal)),
    async [Symbol.asyncDispose]() {
      await shop[Symbol.asyncDispose]();
      await folder[Symbol.asyncDispose]();
    },
  };
}
