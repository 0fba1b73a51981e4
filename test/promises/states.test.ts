import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startEtcd } from "../../src/etcd/index.ts";
import { etcdMachine } from "../../src/etcd/machine.ts";
import { Host } from "../../src/hosts/index.ts";
import { replicate, Supervisor } from "../../src/index.ts";
import { receive } from "../../src/object/legacy/sent.ts";
import {
  ARGUMENT,
  ETCD_COMMANDS,
  ETCD_QUERIES,
  HOSTS_PREFIX,
  LEDGER,
  LEDGER_EVENTS,
  LEDGER_STATE,
  type Ledger,
} from "./states.ts";
import { keep, unpackFile } from "./versions.ts";

const HERE = new URL(".", import.meta.url);
const STORED = readdirSync(HERE).flatMap((file) => {
  const [, name, version] = /^([\w-]+)\.([0-9a-f]{7})\.tar\.br$/.exec(file) ?? [];
  return name === undefined || version === undefined ? [] : [{ name, version, file }];
});

function unpackAside(file: string): string {
  const directory = mkdtempSync(join(tmpdir(), "flotilla-promises-test-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  unpackFile(new URL(file, HERE), directory);
  return directory;
}

test.each(STORED.filter(({ name }) => name.startsWith("ledger")))(
  "a replicated object of version $version is complete, and goes on: $name",
  ({ version, file }) =>
    keep("stored", version, async () => {
      const directory = unpackAside(file);
      const { object, supervisor, events } = await open(directory);
      const [first, second] = [await events.next(), await events.next()];
      expect([first.value, second.value]).toEqual(LEDGER_EVENTS);
      const { index } = await supervisor.session().read(["all"]);
      for (const peer of supervisor.peers) {
        await peer.start();
        const sent = await peer.query(["all"], { consistency: "local", minIndex: index, timeoutMs: 60_000 });
        const state = receive(sent) as ReturnType<Ledger["all"]>;
        expect(state, `the state of ${peer.id}`).toMatchObject(LEDGER_STATE);
        expect(state.drawn, `what ${peer.id} has drawn again`).toEqual(state.told);
      }
      await object.enter("new", 1);
      expect(await object.strike("new")).toBe(true);
    }),
);

async function open(directory: string) {
  const ledger = await replicate<typeof Ledger>(LEDGER, { directory, argument: ARGUMENT });
  onTestFinished(() => ledger.stop());
  return { object: ledger.object, supervisor: ledger.supervisor, events: ledger.events({ after: 0 }) };
}

test.each(STORED.filter(({ name }) => name === "etcd"))(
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
      expect(answers).toEqual(JSON.parse(readFileSync(new URL(`etcd.${version}.json`, HERE), "utf8")));
      const put = ETCD_COMMANDS.find(([name]) => name === "Put");
      const [before] = await supervisor.query<readonly [number]>(ETCD_QUERIES[0]);
      const { result } = await supervisor.propose<readonly [number]>(put);
      expect(result[0]).toBe(before + 1);
    }),
);

test.each(STORED.filter(({ name }) => name === "hosts"))(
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
