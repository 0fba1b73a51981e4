import { existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { findOwner } from "../../../src/actors/attach/connect.ts";
import { isSocketName } from "../../../src/actors/attach/files.ts";
import { Relay } from "../../../src/actors/attach/relay.ts";
import { surveyAll } from "../../../src/actors/attach/survey.ts";
import { newDirectory, share } from "./shared.ts";

// A refused first start removes the directory that it has created, at any step of a process that waits for it.

vi.mock("../../../src/actors/attach/connect.ts", { spy: true });
vi.mock("../../../src/actors/attach/survey.ts", { spy: true });

/** Removes the directory before each of the next calls of `Relay.open`. */
function removeBeforeRelay(directory: string, times: number): void {
  const { open } = Relay;
  const spy = vi.spyOn(Relay, "open");
  onTestFinished(() => spy.mockRestore());
  for (let count = 0; count < times; count++)
    spy.mockImplementationOnce((...args) => {
      rmSync(directory, { recursive: true });
      return open(...args);
    });
}

function brokenMachine(directory: string, name: string): string {
  const file = join(dirname(directory), `${name}.mjs`);
  writeFileSync(file, `throw new Error("${name} is broken");`);
  return file;
}

test("a start creates its directory again whenever it is removed before the socket exists", async () => {
  const directory = await newDirectory();
  removeBeforeRelay(directory, 2);
  expect((await share(directory, { peers: 1 })).supervisor).toBeDefined();
});

test("a start whose survey has missed the directory still has a socket, at which others wait", async () => {
  const directory = await newDirectory();
  vi.mocked(surveyAll).mockImplementationOnce(async () => {
    rmSync(directory, { recursive: true });
    return [];
  });
  await share(directory, { peers: 1 });
  expect(readdirSync(directory).filter(isSocketName)).toHaveLength(1);
});

test("a start survives the removal of a directory whose path is too long for a socket, as it connects", async () => {
  const directory = await newDirectory("d".repeat(120));
  vi.mocked(findOwner).mockImplementationOnce((search, surveys, patienceMs) => {
    rmSync(directory, { recursive: true });
    return findOwner(
      search,
      surveys.map((survey) => ({ ...survey, sockets: ["gone"] })),
      patienceMs,
    );
  });
  expect((await share(directory, { peers: 1 })).supervisor).toBeDefined();
});

test("a broken start gets its own error, and removes the directory that it has created again", async () => {
  const directory = await newDirectory();
  removeBeforeRelay(directory, 1);
  await expect(share(directory, { peers: 1, machine: brokenMachine(directory, "a") })).rejects.toThrow("a is broken");
  expect(existsSync(directory)).toBe(false);
});

test("each of several broken starts gets its own error", async () => {
  const directory = await newDirectory();
  const check = (name: string) =>
    expect(share(directory, { peers: 1, machine: brokenMachine(directory, name) })).rejects.toThrow(
      `${name} is broken`,
    );
  await Promise.all(["a", "b", "c"].map(check));
});
