import { expect, it, onTestFinished } from "vitest";
import { simulateCluster } from "../../src/tools/testing/index.ts";
import { newDirectory, share } from "../actors/attach/shared.ts";
import { PATIENT, raftError, startCluster } from "../actors/fixtures/cluster.ts";

const machine = new URL("./fixtures/careless.js", import.meta.url);
const LAST_CELL = 2 ** 20 - 1;
const CAUSE = { message: "no such cell", code: "E_CELL", cell: -1 };
const WARNING = "the state machine has a mistake: verison has no effect; did you mean version?";

it("peers save the live bytes of one moment, and warn once for all their starts", async () => {
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, error() {}, warn: (message: string) => void warnings.push(message) };
  const supervisor = await startCluster({ peers: 2, machine, logger });
  const [peer, session] = [supervisor.peer("p1"), supervisor.session()];
  let [acknowledged, isSaved] = [0, false];
  const count = async () => {
    for (; !isSaved; acknowledged++) await session.propose(LAST_CELL, PATIENT);
  };
  await supervisor.query(LAST_CELL, PATIENT);
  const counting = count();
  await peer.snapshot().finally(() => {
    isSaved = true;
  });
  await counting;
  await peer.stop();
  await peer.start();
  const { index } = await session.propose(LAST_CELL, PATIENT);
  expect(await peer.query(LAST_CELL, { ...PATIENT, consistency: "local", minIndex: index })).toBe(acknowledged + 1);
  expect(warnings.filter((message) => message.includes("state machine"))).toEqual([WARNING]);
});

// Windows has no `attach`.
it.skipIf(process.platform === "win32")("an error's fields reach the owner and an attached process", async () => {
  const directory = await newDirectory();
  const options = { peers: 1, machine, logger: { debug() {}, info() {}, warn() {}, error() {} } };
  for (const cluster of [await share(directory, options), await share(directory, options)]) {
    expect((await raftError(cluster.propose(-1, PATIENT))).cause).toMatchObject(CAUSE);
  }
});

it("a simulated cluster warns once, and keeps an error's fields", async () => {
  const warnings: string[] = [];
  const onWarning = ({ message }: Error) => warnings.push(message);
  process.on("warning", onWarning);
  onTestFinished(() => void process.off("warning", onWarning));
  await using cluster = await simulateCluster({ machine });
  expect((await raftError(cluster.propose(-1))).cause).toMatchObject(CAUSE);
  await expect.poll(() => warnings.filter((message) => message === WARNING)).toHaveLength(1);
});
