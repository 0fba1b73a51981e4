import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { chmodSync, cpSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { readCodeFile, writeCodeFile } from "../../../../src/cluster/deploy/kept/code-file.ts";
import { restore } from "../../../../src/index.ts";
import { noGate } from "../../../../src/storage/gate.ts";
import { LmdbStore } from "../../../../src/storage/lmdb.ts";
import { allUp, PATIENT, raftError } from "../../../actors/fixtures/cluster.ts";
import { kill } from "../../../machine/fixtures/releases.ts";
import { durableShop, type Files, projectOf, shop, shopBody } from "./project.ts";

// Two deposits at a fee of 1 are acknowledged before a kill, and one at a fee of 10 after it. A replay by the new code
// would give 270.
const RIGHT = 288;

const feePackage = (fee: number) => ({
  "node_modules/fees/package.json": '{ "name": "fees", "type": "module", "exports": "./index.js" }',
  "node_modules/fees/index.js": `export const FEE = ${fee};`,
});
const FROM_PACKAGE = 'import { FEE } from "fees";';
const typeScript = (fee: number, folder: string) => ({
  "shop.ts": durableShop("Fee.Deposit", `import { Fee } from "./${folder}/fee";`),
  [`${folder}/fee.ts`]: `export enum Fee { Deposit = ${fee} }`,
});
const commonJs = (head: string, fee: string, members = "") =>
  `${head} module.exports = class Shop ${shopBody(fee, members)}`;
const fromFile = (name: string) =>
  `import { readFileSync } from "node:fs"; const read = () => readFileSync(new URL("${name}", import.meta.url), "utf8");`;

const EDITS: Record<string, [entry: string, before: Files, after: Files]> = {
  "a deleted import": [
    "shop.mjs",
    { "shop.mjs": shop("FEE", 'import { FEE } from "./fee.mjs";'), "fee.mjs": "export const FEE = 1;" },
    { "shop.mjs": shop(10), "fee.mjs": null },
  ],
  "JSON that CommonJS requires": [
    "shop.cjs",
    { "shop.cjs": commonJs('const { fee } = require("./fee.json");', "fee"), "fee.json": '{ "fee": 1 }' },
    { "fee.json": '{ "fee": 10 }' },
  ],
  "a file that the constructor requires": [
    "shop.cjs",
    {
      "shop.cjs": commonJs("let fee;", "fee", 'constructor() { fee = require("./fee.cjs"); }'),
      "fee.cjs": "module.exports = 1;",
    },
    { "fee.cjs": "module.exports = 10;" },
  ],
  TypeScript: ["shop.ts", typeScript(1, "old"), { ...typeScript(10, "new"), old: null }],
  "TypeScript as CommonJS": [
    "shop.ts",
    { ...typeScript(1, "old"), "package.json": "{}" },
    { ...typeScript(10, "new"), old: null },
  ],
  "only a package of a durable machine": [
    "shop.mjs",
    { "shop.mjs": durableShop("FEE", FROM_PACKAGE), ...feePackage(1) },
    feePackage(10),
  ],
  "a removed package": [
    "shop.mjs",
    { "shop.mjs": shop("FEE", FROM_PACKAGE), ...feePackage(1) },
    { "shop.mjs": shop(10), node_modules: null },
  ],
};

describe("after a kill, the previous code applies its commands", () => {
  test.each(Object.entries(EDITS))("%s", async (_, [entry, before, after]) => {
    const app = projectOf(before, entry);
    await app.crash();
    app.write(after);
    expect(await app.deposit()).toBe(RIGHT);
    expect(app.codeFiles()).toHaveLength(1);
  });

  test.each([
    [shop(1), shop(10, "", "version = 1; appliesSince = 0; migrate() { this.state.sum *= 100; }")],
    [
      durableShop(1),
      durableShop(10, "", 'version = 1; migrate(_, state) { state.put("sum", state.get("sum") * 100); }'),
    ],
  ])("before a higher version migrates (%#)", async (before, after) => {
    const app = projectOf({ "shop.mjs": before }, "shop.mjs", { verify: false });
    await app.crash();
    app.write({ "shop.mjs": after });
    expect(await app.deposit()).toBe(19_890);
  });

  test("in a project that has moved, with other numbers in its options, and leaves their texts off the disk", async () => {
    const source = shop("fee", "let fee;", "constructor(options) { fee = options.fee ?? 10; }");
    const app = projectOf({ "shop.mjs": source });
    const secrets = { token: "secret-value", users: { "secret-key": true } };
    await app.crash({ machine: { module: app.module, options: { fee: 1, ...secrets } } });
    expect(readFileSync(app.codeFiles()[0] ?? "", "utf8")).not.toContain("secret-");
    renameSync(app.root, join(app.base, "next"));
    const machine = { module: join(app.base, "next", "shop.mjs"), options: secrets };
    expect(await app.deposit({ machine })).toBe(RIGHT);
  });

  test("with one of its directories lost", async () => {
    const app = projectOf({ "shop.mjs": shop(1) }, "shop.mjs", {});
    const directories = ["a", "b", "c"].map((name) => join(app.base, name));
    for (const path of directories) mkdirSync(path, 0o700);
    await app.crash({ directories });
    rmSync(directories[0] ?? "", { recursive: true });
    app.write({ "shop.mjs": shop(10) });
    expect(await app.deposit({ directories })).toBe(RIGHT);
  });

  test("after its members have changed", async () => {
    const app = projectOf({ "shop.mjs": shop(1) }, "shop.mjs", { verify: false });
    const first = await app.start();
    await first.replacePeer("p1", {}, PATIENT);
    await first.stop();
    await app.crash();
    app.write({ "shop.mjs": shop(10) });
    expect(await app.deposit()).toBe(RIGHT);
  });

  test("with one line in the log, no event, and every command but no code in the archive", async () => {
    const app = projectOf({ "shop.mjs": shop(1, "// in the source") }, "shop.mjs", { peers: 1 });
    const [archive, copy] = [join(app.base, "archive"), join(app.base, "copy")];
    await app.crash({ archive });
    app.write({ "shop.mjs": shop(10, "// in the source") });
    const events: string[] = [];
    const onEvent = (message: unknown) => void events.push((message as { event: { type: string } }).event.type);
    subscribe("flotilla:event", onEvent);
    onTestFinished(() => void unsubscribe("flotilla:event", onEvent));
    expect(await app.deposit({ archive })).toBe(RIGHT);
    expect(app.lines.filter((line) => /previous|^warn|^error/.test(line))).toEqual([
      "info: the previous code of the state machine applies its last commands",
    ]);
    expect(events.filter((type) => /^(up|down|leader|crash|given-up)$/.test(type)).sort()).toEqual([
      "down",
      "leader",
      "up",
    ]);
    const files = readdirSync(archive, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    for (const { parentPath, name } of files)
      expect(readFileSync(join(parentPath, name), "latin1")).not.toContain("in the source");
    await restore(archive, copy);
    expect(await app.deposit({ directory: copy })).toBe(RIGHT + 90);
  });
});

describe("the previous code does not run", () => {
  /** It leaves a file whenever it is loaded. */
  const TELLS = 'import { writeFileSync } from "node:fs"; writeFileSync(new URL("ran", import.meta.url), "");';

  async function edited(next = shop(10)) {
    const app = projectOf({ "shop.mjs": shop(1, TELLS) });
    await app.crash();
    app.write({ "shop.mjs": next, ran: null });
    return { ...app, hasRun: () => existsSync(join(app.root, "ran")) };
  }

  test("from a copy, or while others may write the directory", async () => {
    const app = await edited();
    const copy = join(app.base, "copy");
    cpSync(app.directory, copy, { recursive: true, preserveTimestamps: true });
    expect((await raftError(app.start({ directory: copy }))).message).toMatch(
      /was copied or unpacked.*Changed since then: shop\.mjs\./,
    );
    chmodSync(app.directory, 0o770);
    expect((await raftError(app.start())).message).toMatch(/other users may write .*chmod -R go-w/);
    expect(app.hasRun()).toBe(false);
    chmodSync(app.directory, 0o750);
    expect(await app.deposit()).toBe(RIGHT);
  });

  test("for a release that would be refused afterwards, or with snapshotEvery: 0", async () => {
    const app = await edited();
    app.write({ "till.mjs": shop(10).replace("Shop", "Till") });
    expect((await raftError(app.start({ machine: join(app.root, "till.mjs") }))).message).toMatch(
      /another state machine/,
    );
    expect((await raftError(app.start({ snapshotEvery: 0 }))).message).toMatch(/has changed/);
    expect(app.hasRun()).toBe(false);
  });

  test("with checkReplay: false, and is deleted once a snapshot has its commands", async () => {
    const app = await edited();
    const supervisor = await app.start({ checkReplay: false, snapshotEvery: 0 });
    expect(await supervisor.query(null)).toBe(180);
    expect(app.codeFiles()).toHaveLength(2);
    await supervisor.snapshot(PATIENT);
    expect(app.codeFiles()).toHaveLength(1);
    expect(app.hasRun()).toBe(false);
  });

  test("if a text in its options has changed", async () => {
    const app = projectOf({ "shop.mjs": shop(1) });
    const withMode = (mode: string) => ({ machine: { module: app.module, options: { mode } } });
    await app.crash(withMode("strict"));
    expect((await raftError(app.start(withMode("lax")))).message).toMatch(/only their numbers and booleans are kept/);
  });

  test("if it had two instances of one file", async () => {
    const head = 'import eu from "./box.mjs?eu"; import us from "./box.mjs?us"; eu.fee = 1; us.fee = 5;';
    const app = projectOf({ "shop.mjs": shop("eu.fee", head), "box.mjs": "export default {};" });
    await app.crash();
    app.write({ "shop.mjs": shop(10) });
    expect((await raftError(app.start())).message).toMatch(/loaded box\.mjs as two modules/);
  });

  test("if a build that keeps no code has started since", async () => {
    const app = projectOf({ "shop.mjs": durableShop("FEE", FROM_PACKAGE), ...feePackage(50) });
    await (await app.start()).stop();
    app.write(feePackage(1));
    // Such a build leaves the file as it is, and records only the two names.
    const [file = ""] = app.codeFiles();
    const { text = "" } = readCodeFile(file);
    await app.crash();
    writeCodeFile(file, text);
    const { cluster, peers } = JSON.parse(readFileSync(join(app.directory, "cluster.json"), "utf8"));
    const identity = { cluster, peer: "p1", store: peers.p1.store };
    const options = { path: join(app.directory, "p1"), identity, configuration: { voters: ["p1"] }, born: true };
    const store = await LmdbStore.open({ ...options, durability: "process", gate: noGate });
    store.saveMachineNames({ class: "Shop", file: "shop" });
    await store.close();
    expect(await app.deposit()).toBe(297);
  });

  test("and then a changed package is refused like an edit", async () => {
    const app = projectOf({ "shop.mjs": durableShop("FEE", FROM_PACKAGE), ...feePackage(1) });
    await app.crash();
    app.write(feePackage(10));
    chmodSync(app.directory, 0o770);
    expect((await raftError(app.start())).message).toMatch(/^a package .*other users may write.*fees.index\.js/);
    app.write(feePackage(1));
    await (await app.start()).stop();
    app.write(feePackage(10));
    expect(await app.deposit()).toBe(RIGHT);
  });

  test("and then the same code starts at other paths, and with other line endings", async () => {
    const source = durableShop("FEE * Times.Once", `${FROM_PACKAGE}\nenum Times { Once = 1 }`);
    const app = projectOf({ "shop.ts": source, ...feePackage(1) }, "shop.ts");
    await app.crash();
    chmodSync(app.directory, 0o770);
    app.write({ "shop.ts": source.replaceAll("\n", "\r\n") });
    renameSync(join(app.root, "node_modules"), join(app.base, "node_modules"));
    renameSync(app.root, join(app.base, "next"));
    expect(await app.deposit({ machine: join(app.base, "next", "shop.ts") })).toBe(297);
  });

  test("and then checkReplay: false lets a changed package replay", async () => {
    const app = projectOf({ "shop.mjs": durableShop("FEE", FROM_PACKAGE), ...feePackage(1) });
    await app.crash();
    app.write({ ...feePackage(1), "node_modules/fees/index.js": "export const FEE = 1; // updated" });
    chmodSync(app.directory, 0o770);
    await raftError(app.start());
    expect(await app.deposit({ checkReplay: false })).toBe(297);
    expect(await app.deposit()).toBe(396);
  });

  test("if it could not be kept, which fails no start", async () => {
    const app = projectOf({ "shop.mjs": shop(1) });
    await (await app.start()).stop();
    const [file = ""] = app.codeFiles();
    rmSync(file);
    mkdirSync(join(file, "in the way"), { recursive: true });
    await app.crash();
    app.write({ "shop.mjs": shop(10) });
    expect((await raftError(app.start())).message).toMatch(/is damaged/);
  });
});

describe("if the previous code fails, nothing is lost", () => {
  test("when a command requires a file", async () => {
    const before = { "shop.cjs": commonJs("", 'require("./fee.cjs")'), "fee.cjs": "module.exports = 1;" };
    const app = projectOf(before, "shop.cjs");
    await app.crash();
    const after = { "shop.cjs": commonJs("", "10"), "fee.cjs": "module.exports = 5;" };
    app.write(after);
    expect((await raftError(app.start())).message).toMatch(/shop\.cjs loads "\.\/fee\.cjs".*start the previous code/);
    app.write(before);
    await (await app.start()).stop();
    app.write(after);
    expect(await app.deposit()).toBe(RIGHT);
  });

  test("when only one peer has evidence that a file which it reads has changed", async () => {
    const app = projectOf({ "shop.mjs": shop("read()", fromFile("fee")), fee: "1" }, "shop.mjs", { verify: false });
    const first = await app.start({ snapshotEvery: 0 });
    await allUp(first);
    const { index: minIndex } = await first.session().propose(100, PATIENT);
    await first.peer("p2").query(null, { ...PATIENT, consistency: "local", minIndex });
    await first.stop();
    for (const peer of ["p1", "p3"]) rmSync(join(app.directory, peer, "evidence"), { force: true });
    app.write({ "shop.mjs": shop(10), fee: "2" });
    expect((await raftError(app.start())).message).toMatch(/gives other results than the earlier run/);
    app.write({ fee: "1" });
    expect(await app.deposit()).toBe(189);
  });

  test("when a durable machine's command reads a file that is gone", async () => {
    const app = projectOf({ "shop.mjs": durableShop("read()", fromFile("fee")), fee: "1" });
    await app.crash();
    app.write({ "shop.mjs": durableShop(10), fee: null });
    expect((await raftError(app.start())).message).toMatch(/gives other results/);
    app.write({ fee: "1" });
    expect(await app.deposit()).toBe(RIGHT);
  });

  test("when its state has a class that it does not list, and the advice works", async () => {
    const source = (members: string) => `class Coin {}
      export default class Shop { state = { coins: [] }; ${members}
        apply() { this.state.coins.push(new Coin()); } query() { return this.state.coins.length; } }`;
    const app = projectOf({ "shop.mjs": source("") });
    expect(await app.deposit()).toBe(1);
    expect(app.lines.join("\n")).toMatch(/without its snapshot.*static classes.*checkReplay: false/);
    app.write({ "shop.mjs": source("static classes = [Coin];") });
    const { message } = await raftError(app.start());
    expect(message).toMatch(/static classes.*checkReplay: false/);
    expect(message).not.toContain("start the previous code");
    expect(await app.deposit({ checkReplay: false })).toBe(2);
  });

  test("when it cannot be loaded, and a higher version replays with a warning", async () => {
    const app = projectOf({ "shop.mjs": shop(1, `${fromFile("note")} read();`), note: "" });
    await app.crash();
    app.write({ "shop.mjs": shop(1, "", "version = 1; appliesSince = 0;"), note: null });
    const supervisor = await app.start();
    expect(await supervisor.query(null)).toBe(198);
    expect(app.lines).toContainEqual(expect.stringMatching(/^warn: The previous code cannot apply.*ENOENT/));
    await kill(supervisor);
  });
});
