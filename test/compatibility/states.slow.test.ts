import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { restore, Supervisor } from "../../src/index.ts";
import { startEtcd } from "../../src/services/etcd/index.ts";
import { etcdMachine } from "../../src/services/etcd/machine.ts";
import { Host } from "../../src/services/hosts/index.ts";
import { checkLedger, type LedgerKind, unpackAside } from "./open-states.ts";
import { ETCD_COMMANDS, ETCD_QUERIES, HOSTS_PREFIX, OBJECT_PREFIXES } from "./states.ts";
import { keep, versionsOf } from "./versions.ts";

const DATA = new URL("data/", import.meta.url);
const LEDGERS = ["ledger-killed", "ledger-log", "ledger-snapshot", "ledger-stopped"];
/** Each of these has changed how etcd's state or its commands are stored. */
const ETCD_FORMATS = ["3ffd07a", "3a4458e", "9923af4"];

function archivesOf(name: string, always?: readonly string[]) {
  return versionsOf(name, always).map((version) => ({ name, version, file: `${name}.${version}.tar.br` }));
}

test.each(LEDGERS.flatMap((name) => archivesOf(name)))(
  "a replicated object of version $version is complete, and goes on: $name",
  ({ name, version, file }) =>
    keep("stored", version, () =>
      checkLedger({ directory: unpackAside(file) }, name.slice("ledger-".length) as LedgerKind),
    ),
);

test.each(archivesOf("backup-of-ledger"))(
  "the backup of a running object of version $version is complete, and goes on",
  ({ version, file }) =>
    keep("backup", version, async () => {
      const folder = unpackAside(file);
      const directory = join(folder, "restored");
      await restore(join(folder, "backup"), directory);
      await checkLedger({ directory }, "killed", undefined, true);
    }),
);

test.each(archivesOf("objects-on-hosts"))(
  "the objects that hosts of version $version have in etcd are complete, and go on",
  ({ version, file }) =>
    keep("stored", version, async () => {
      const server = await startEtcd({ peers: 1, directory: unpackAside(file) });
      onTestFinished(() => server.stop());
      await checkLedger({ etcd: { hosts: server.hosts, prefix: OBJECT_PREFIXES.stopped } }, "stopped");
      await checkLedger({ etcd: { hosts: server.hosts, prefix: OBJECT_PREFIXES.killed } }, "killed");
    }),
);

type Answer = [method: string, revision: number, base64: string];

/** Early versions left out the field `authRevision` of AuthStatus. It is 1 for their states, and all else is the same. */
function withAuthRevision([method, revision, base64]: Answer): Answer {
  const tag = 3 << 3;
  const stored = Buffer.from(base64, "base64");
  const added = Buffer.from(method === "AuthStatus" && !stored.includes(tag) ? [tag, 1] : []);
  return [method, revision, Buffer.concat([stored, added]).toString("base64")];
}

test.each(archivesOf("etcd", ETCD_FORMATS))(
  "the state of etcd of version $version is complete, and goes on",
  ({ version, file }) =>
    keep("stored", version, async () => {
      const directory = unpackAside(file);
      const supervisor = await Supervisor.start({ directory, machine: etcdMachine });
      onTestFinished(() => supervisor.stop());
      const answers: unknown[] = [];
      for (const query of ETCD_QUERIES) {
        const [revision, response] = await supervisor.query<readonly [number, Uint8Array]>(query);
        answers.push([query[0], revision, Buffer.from(response).toString("base64")]);
      }
      const stored: Answer[] = JSON.parse(readFileSync(new URL(`etcd.${version}.json`, DATA), "utf8"));
      expect(answers).toEqual(stored.map(withAuthRevision));
      const put = ETCD_COMMANDS.find(([name]) => name === "Put");
      const [before] = await supervisor.query<readonly [number]>(ETCD_QUERIES[0]);
      const { result } = await supervisor.propose<readonly [number]>(put);
      expect(result[0]).toBe(before + 1);
    }),
);

test.each(archivesOf("hosts"))(
  "what hosts of version $version have in etcd is complete, and goes on",
  ({ version, file }) =>
    keep("stored", version, async () => {
      const server = await startEtcd({ peers: 1, directory: unpackAside(file) });
      onTestFinished(() => server.stop());
      const host = await Host.start({ etcd: { hosts: server.hosts, prefix: HOSTS_PREFIX } });
      onTestFinished(() => host.stop());
      expect(await host.query({ op: "get", key: "text" })).toBe("abcd");
      expect((await host.propose({ op: "append", key: "text", value: "e" })).result).toBe(5);
    }),
);
