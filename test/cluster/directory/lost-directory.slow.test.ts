import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { hideDoors } from "../../fixtures/hide-doors.ts";
import { host, whyNoSurroundings } from "../../fixtures/surroundings.ts";
import { startApp } from "../../soak/apps/start.ts";
import { audit } from "../../soak/load.ts";

const noHosts = whyNoSurroundings();

test.skipIf(noHosts)(
  `a paused owner does not keep an app of the same process id on another host from its directory${noHosts ? ` (${noHosts})` : ""}`,
  async () => {
    const directory = await mkdtemp(join(tmpdir(), "flotilla-lost-"));
    onTestFinished(() => rm(directory, { recursive: true, force: true }));
    const start = (name: string) => startApp({ directory, name, clients: 4, dist: false }, host(name));
    const paused = start("web-1");
    await paused.busy;
    hideDoors(directory);
    await paused.suspend();
    const next = start("web-2");
    await next.busy;
    expect(paused.process.exitCode).toBe(null);
    for (const app of [paused, next]) {
      app.signal("SIGKILL");
      await app.exited;
    }
  },
);

test.skipIf(noHosts)(
  `a cluster that was paused while another host took over its directory writes and acknowledges nothing${noHosts ? ` (${noHosts})` : ""}`,
  async () => {
    const directory = await mkdtemp(join(tmpdir(), "flotilla-lost-"));
    onTestFinished(() => rm(directory, { recursive: true, force: true }));
    const app = startApp({ directory, name: "before", clients: 16, dist: false }, host("web-1"));
    await app.busy;
    hideDoors(directory);
    await app.suspend();
    const supervisor = await Supervisor.start({ directory });
    try {
      await audit(supervisor, app.histories());
      app.signal("SIGCONT");
      // Its clients stop when they learn that their cluster has ended, and then nothing keeps the process alive.
      const { code, stderr } = await app.exited;
      expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
      await audit(supervisor, app.histories());
    } finally {
      await supervisor.stop();
    }
    // This start verifies all stores, which must hold the commands acknowledged before and after the takeover.
    const next = await Supervisor.start({ directory });
    await audit(next, app.histories()).finally(() => next.stop());
  },
);
