import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { parseFlags } from "../../../src/cli/etcd/flags.ts";
import { isInstalled } from "../../fixtures/programs.ts";
import { writeCertificates } from "./operations/certificates.ts";
import { ETCD, ETCD_VARIABLES } from "./operations/etcd-program.ts";
import { Server } from "./operations/server.ts";
import { NO_START, put, SETTINGS } from "./operations/settings.ts";

// `etcd` and `flotilla etcd` get the same flags, variables, files and certificates, and a client observes the same.

describe.skipIf(!isInstalled("etcd", "openssl"))("settings", () => {
  let certificates = "";
  beforeAll(() => {
    certificates = mkdtempSync(join(tmpdir(), "flotilla-certificates-"));
    writeCertificates(certificates);
    return () => rmSync(certificates, { recursive: true });
  });

  for (const row of SETTINGS) {
    test.concurrent.for(["etcd", "flotilla"] as const)(`%s: ${row.name}`, async (kind, { expect, onTestFinished }) => {
      const server = await Server.launch(kind, row, certificates);
      onTestFinished(() => server.stop("SIGKILL"));
      const seen = (await server.starts) ? await (row.observe ?? put)(server) : NO_START;
      expect(seen, server.output).toEqual(kind === "etcd" ? row.expected : (row.flotilla ?? row.expected));
    });
  }

  test("flotilla: every flag in etcd's help is accepted with its default", () => {
    const env = { ...process.env, ...ETCD_VARIABLES };
    const { stdout, stderr } = spawnSync(ETCD, ["--help"], { encoding: "utf8", env });
    const flags = Array.from(`${stdout}${stderr}`.matchAll(/^ +(--[\w-]+) '?([^'\s]*)/gm), ([, name, value = ""]) => {
      return `${name}=${value.replace("math.MaxUint32", String(2 ** 32 - 1))}`;
    });
    expect(flags.length).toBeGreaterThan(70);
    for (const flag of flags) expect.soft(() => parseFlags([flag], {}, () => {}), flag).not.toThrow();
  });
});
