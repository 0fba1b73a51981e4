import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import type { SupervisorOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { openPage, type PageOptions } from "../../../src/tools/page/index.ts";
import { PATIENT } from "../../actors/fixtures/cluster.ts";
import { useReusedThreads } from "../../built/thread.ts";
import { makeProject, type Project } from "../../package/project.ts";
import { Browser, CHROMIUM } from "./browser.ts";
import { expectToPass } from "./equivalent-test.ts";

useReusedThreads();

// Presses the page's controls in a browser, and runs "Equivalent test code" in a project that has flotilla installed.

const PUT = { op: "put", key: "k", value: 1 };
const CODE = `document.querySelector("#code pre").textContent`;

/** It refuses a wrong command or wrong options, which fails the test that the page writes. */
const ACCOUNT = `export default class Account {
  version = 1;
  constructor(options) { this.limit = options.limits.get("day"); }
  apply({ amount, at }) { if (amount > this.limit || at.getTime() !== 5) throw new Error("refused"); }
  query() {}
  snapshot() { return new Uint8Array(1); }
  restore(chunks) { Array.from(chunks); }
}`;

describe.skipIf(CHROMIUM === undefined)("the equivalent test", () => {
  let browser: Browser;
  let project: Project;
  beforeAll(async () => {
    [browser, project] = await Promise.all([Browser.start(), makeProject()]);
  });
  afterEach(() => browser.closeTabs());
  afterAll(() => Promise.all([browser[Symbol.asyncDispose](), project[Symbol.asyncDispose]()]));

  async function look(options: SupervisorOptions, pageOptions: (supervisor: Supervisor) => PageOptions = () => ({})) {
    const supervisor = await Supervisor.start(options);
    onTestFinished(() => supervisor.stop());
    await Promise.all(supervisor.peers.map((peer) => peer.start()));
    const sendCommand = () => supervisor.session().propose(PUT, PATIENT);
    const page = await openPage(supervisor, { sendCommand, ...pageOptions(supervisor) });
    const tab = await browser.open(page.url);
    await tab.until(`document.querySelector(".peer.leader")`);
    const countOf = (pattern: RegExp) => `(${CODE}.match(new RegExp(${pattern}, "g")) ?? []).length`;
    /** Acts, and waits until the code has one more match. */
    const adding = async (pattern: RegExp, act: () => Promise<unknown>) => {
      const before = await tab.evaluate<number>(countOf(pattern));
      await act();
      await tab.until(`${countOf(pattern)} > ${before}`);
    };
    const click = async (selector: string, pattern: RegExp) => {
      await tab.until(`document.querySelector('${selector}')?.disabled === false`);
      // The lists around a control change while the mouse would be on its way.
      await adding(pattern, () => tab.evaluate(`document.querySelector('${selector}').click()`));
    };
    const press = (label: string, pattern: RegExp) => click(`[aria-label="${label}"]`, pattern);
    const pass = async () => {
      const file = await tab.evaluate<string>(CODE);
      expect(tab.problems).toEqual([]);
      await supervisor.stop();
      return { file, report: await expectToPass(project, file) };
    };
    return { supervisor, tab, adding, click, press, pass };
  }

  test("passes after each control of the peers", async () => {
    const { supervisor, tab, adding, click, press, pass } = await look({ peers: 3 });
    const { id } = await supervisor.leader();
    await press(`Kill ${id}`, /\.start\(\); \/\/ It had restarted/);
    await press(`Pause ${id}`, /\.pause\(\)/);
    await click("#send", /await session\.propose/);
    await press(`Resume ${id}`, /\.resume\(\)/);
    await press(`Stop ${id}`, /\.stop\(\);/);
    await press(`Start ${id}`, /\.start\(\);\n/);
    for (const disk of ["slow", "full", "failing", "disk ok"]) {
      await adding(/faults\.disk/, () => tab.choose(`[aria-label="Disk of ${id}"]`, disk));
      if (disk === "full") await click("#send", /It had gone down/);
    }
    await supervisor.peer(id).start();
    await press(`Pause ${id}`, /\.pause\(\)/);

    const { file } = await pass();
    expect(file).toContain('session.propose({ op: "put", key: "k", value: 1 }');
    expect(file).not.toMatch(/"p\d"/);
  });

  test("passes after each control of the network", async () => {
    const { supervisor, tab, adding, click, pass } = await look({ peers: 3 });
    const button = (text: string) =>
      tab.evaluate(
        `[...document.querySelectorAll("#peers button")].find((it) => it.textContent === "${text}").click()`,
      );
    await adding(/link\(\w+, \w+, \{ blocked: true \}\)/, () => button("Cut"));
    await adding(/link\(\w+, \w+, \{\}\)/, () => button("Restore"));
    await adding(/blocked: true/, () => tab.click('[data-from="p2"][data-to="p3"]'));
    for (const name of ["drop", "delay", "duplicate", "reorder"]) {
      const slider = `document.querySelector('#network [name="${name}"]')`;
      const move = () => tab.evaluate(`${slider}.stepUp(), ${slider}.dispatchEvent(new Event("input"))`);
      await adding(new RegExp(`faults.all.*${name}`), move);
    }
    await click("#heal", /heal\(\)/);

    const [top, right] = [await tab.placeOf('[data-peer="p1"]'), await tab.placeOf('[data-peer="p2"]')];
    const y = (top.y + right.y) / 2;
    await adding(/partition/, () => tab.drag([-250, 0, 250].map((dx) => ({ x: top.x + dx, y }))));
    await click("#heal", /heal\(\)/);
    const { id } = await supervisor.leader();
    await tab.evaluate(`document.querySelectorAll('#peers [type="checkbox"]')[${Number(id.slice(1)) - 1}].click()`);
    await adding(/partition/, () => button("Partition"));
    await click("#send", /await session\.propose/);
    await click("#heal", /heal\(\)/);
    await pass();
  });

  test("passes after each control of the members, and after a repair", async () => {
    const { supervisor, tab, click, press, pass } = await look({ peers: 3 });
    await click("#add-learner", /added1 = await cluster\.addPeer\(\{ learner: true \}\)/);
    await press("Promote p4", /await cluster\.promotePeer\(added1\)/);
    await press("Lead p4", /await cluster\.transferLeadership\(added1\)/);
    await press("Remove p1", /await cluster\.removePeer/);
    await click("#add", /added2 = await cluster\.addPeer\(\)/);
    await press("Destroy disk p2", /It was replaced or removed/);
    await press("Kill p2-r1", /added3\.start\(\)/);
    await click("#send", /await session\.propose/);
    expect(supervisor.configuration.voters).toEqual(["p3", "p4", "p5", "p2-r1"]);

    await tab.evaluate(`navigator.clipboard.writeText = async (text) => void (window.copied = text)`);
    await tab.click("#copy");
    const copied = await tab.evaluate("window.copied");
    expect(copied).toBe(`${(await pass()).file}\n`);
  });

  test("passes after each control of a hold, and with commands that wait for its end", async () => {
    const { tab, click, pass } = await look({ peers: 3 });
    await click("#hold", /faults\.hold\(\)/);
    await tab.evaluate(`for (let count = 0; count < 8; count++) document.querySelector("#send").click()`);
    await tab.until(`document.querySelector('#held-type [name="PreVote"]')`);
    await tab.choose("#held-type", "PreVote");
    const types = `[...document.querySelectorAll("#held summary")].map((line) => line.textContent.split(" ").at(-1))`;
    expect(new Set(await tab.evaluate<string[]>(types))).toEqual(new Set(["PreVote"]));
    await click('#held [name="drop"]', /message\.drop\(\)/);
    await click('#held [name="deliver"]', /message\.deliver\(\)/);
    await click("#release", /await pending8;/);
    await tab.until(`${CODE}.match(/await pending/g).length === 8`);
    await tab.choose("#hold-from", "p1");
    await click("#hold", /faults\.hold\(\{ from: \w+ \}\)/);
    await click("#discard", /\.discard\(\)/);

    const { file, report } = await pass();
    expect(file).toMatch(/hold1 = await cluster\.faults\.hold\(\{ from: \w+, to: \w+, type: "PreVote" \}\)/);
    expect(report).not.toContain("has not sent");
  });

  test("names the page's machine, and proposes the command that was sent, amid others", async () => {
    await project.write("account.js", ACCOUNT);
    const machine = { module: join(project.folder, "account.js"), options: { limits: new Map([["day", 10n]]) } };
    const cwd = vi.spyOn(process, "cwd").mockReturnValue(project.folder);
    onTestFinished(() => cwd.mockRestore());
    const other = Promise.withResolvers<void>();
    const { supervisor, click, pass } = await look({ peers: 1, machine }, (cluster) => ({
      async sendCommand() {
        other.resolve();
        await concurrent;
        await cluster.propose({ amount: 7n, at: new Date(5) }, PATIENT);
      },
    }));
    const concurrent = other.promise.then(() => supervisor.propose({ amount: 1n, at: new Date(5) }, PATIENT));
    await click("#send", /await session\.propose/);

    const { file } = await pass();
    expect(file).toContain('machine: { module: new URL("./account.js", import.meta.url), options: ');
    expect(file.match(/propose\(.*?\}/g)).toEqual(["propose({ amount: 7n, at: new Date(5) }"]);
  });
});
