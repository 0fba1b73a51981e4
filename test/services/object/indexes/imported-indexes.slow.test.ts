import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { open, Supervisor } from "../../../../src/index.ts";
import { importLines } from "../../../../src/services/object/data/import.ts";
import { storeMachine } from "../../../../src/services/object/store/engine-options.ts";
import { INDEX_STEP } from "../../../../src/services/object/store/protocol.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";

class Customer {
  static indexes = { byAge: ["age"], byEmail: { fields: ["email"], unique: true } } as const;
  email: string | null = null;
  declare age: number;
  setAge(age: number): void {
    this.age = age;
  }
  register(email: string): void {
    this.email = email;
  }
}

/** Enough for several steps of a build, which reaches "999" last. */
const MANY = 3_000;
const DUPLICATE_KEY = { code: "ERR_DUPLICATE_KEY" };
const ignore = () => {};
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/** Imports an export of format 3 whose indexes follow its objects, as after an edit. */
async function imported(emailOf: (at: number) => string): Promise<string> {
  const object = { type: "object", class: "Customer", version: 0, declared: ["email"] };
  const lines = [
    { type: "flotilla-objects", format: 3, peers: ["p1"], lastEvent: 0 },
    ...Array.from({ length: MANY }, (_, at) => ({ ...object, id: `${at}`, fields: { email: emailOf(at) } })),
    { type: "index", class: "Customer", name: "byAge", fields: ["age"], unique: false },
    { type: "index", class: "Customer", name: "byEmail", fields: ["email"], unique: true },
    { type: "end" },
  ];
  const text = lines.map((line) => `${JSON.stringify(line)}\n`).join("");
  const directory = await temporaryFolder();
  const options = { peers: undefined, signal: new AbortController().signal, onLine: ignore };
  await importLines(Readable.from([Buffer.from(text)]), directory, options);
  return directory;
}

test("a unique index is enforced from the first call, also after an interrupted build, and open waits for no other", async () => {
  const directory = await imported((at) => `${at}@example.com`);
  {
    await using interrupted = await Supervisor.start({
      directory,
      peers: 1,
      machine: storeMachine({ isShared: false }),
    });
    await interrupted.propose([INDEX_STEP]);
  }
  const messages: string[] = [];
  const options = {
    directory,
    peers: 1,
    attach: true,
    logger: { ...logger, info: (text: string) => messages.push(text) },
  };
  await using app = await open({ Customer }, options);
  expect(messages).toContain(`the index byEmail of Customer is built from ${MANY} objects`);
  expect(messages).not.toContain(`the index byAge of Customer is built from ${MANY} objects`);
  await expect(app.Customer.get("new").register("999@example.com")).rejects.toMatchObject(DUPLICATE_KEY);
});

test("duplicates in the export are reported, and no call adds another", async () => {
  const directory = await imported((at) => `${at === 998 ? 999 : at}@example.com`);
  await using app = await open({ Customer }, { directory, peers: 1, logger });
  await expect(app.Customer.get("new").register("999@example.com")).rejects.toMatchObject(DUPLICATE_KEY);
  await expect(app.Customer.count("byEmail")).rejects.toMatchObject({ objects: [{ id: "999", other: "998" }] });
});
