import { Session } from "node:inspector";
import { expect, onTestFinished, test } from "vitest";
import { type OpenOnHostsOptions, type OpenOptions, open, Supervisor } from "../../../../../src/index.ts";
import { startEtcd } from "../../../../../src/services/etcd/index.ts";
import { storeMachine } from "../../../../../src/services/object/store/engine-options.ts";
import { RELEASE, STORE_FORMAT } from "../../../../../src/services/object/store/protocol.ts";
import { writeMarker } from "../../../../../src/services/object/upgrade/format-marker.ts";
import { PATIENT, temporaryFolder } from "../../../../actors/fixtures/cluster.ts";
import { emptyDirectories } from "../../../../actors/fixtures/directories.ts";
import { useReusedThreads } from "../../../../built/thread.ts";
import { Account } from "../../fixtures/classes.ts";

useReusedThreads();

/** The modules in a folder of `src/services/object` that this thread has loaded. V8 reports them when the debugger is enabled. */
function loadedIn(folder: string): string[] {
  const session = new Session();
  const urls: string[] = [];
  session.connect();
  session.on("Debugger.scriptParsed", ({ params }) => urls.push(params.url));
  session.post("Debugger.enable");
  session.disconnect();
  return urls.flatMap((url) => url.split(`/src/services/object/${folder}/`).slice(1));
}

async function addIn(options: OpenOptions | OpenOnHostsOptions): Promise<number> {
  await using app = await open({ Account }, options as OpenOptions);
  return await app.Account.get("a").add(1);
}

test("open loads the code for older formats only for data of an older format", async () => {
  const server = await startEtcd({ peers: 1 });
  onTestFinished(() => server.stop());
  for (const options of [
    { directory: temporaryFolder(), peers: 1 },
    { directory: temporaryFolder(), peers: 1, attach: true },
    { directories: emptyDirectories() },
    { etcd: { hosts: server.hosts, prefix: "app/" } },
  ]) {
    expect([await addIn(options), await addIn(options)]).toEqual([1, 2]);
  }
  expect(loadedIn("serving")).toEqual(expect.arrayContaining(["in-directory.ts", "on-hosts.ts"]));
  expect(loadedIn("upgrade/legacy")).toEqual([]);

  const [directory, format] = [temporaryFolder(), STORE_FORMAT - 1];
  const earlier = await Supervisor.start({ directory, peers: 1, machine: storeMachine({ isShared: false, format }) });
  await earlier.session().propose([RELEASE, "", true], PATIENT);
  await earlier.stop();
  writeMarker(directory, { cluster: earlier.cluster, format });
  expect(await addIn({ directory, peers: 1 })).toBe(1);
  expect(loadedIn("upgrade/legacy")).toEqual(["check-data-kind.ts"]);
});
