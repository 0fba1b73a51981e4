import { Worker } from "node:worker_threads";
import { expect, it, onTestFinished } from "vitest";
import { RingReader, RingWriter, ringBufferBytes } from "../../src/base/bytes/ring-buffer.ts";
import { seededRandom } from "../../src/base/random.ts";

function ends(ringBytes: number) {
  const memory = new SharedArrayBuffer(8 + ringBufferBytes(ringBytes));
  const [sent, received] = [new Uint8Array(4), new Uint8Array(4)];
  const writer = () => new RingWriter(memory, 8, ringBytes, sent);
  const reader = () => new RingReader(memory, 8, ringBytes, received);
  return { writer, reader, sent, received };
}

function write(to: RingWriter, body: Uint8Array): boolean {
  const at = to.begin(body.byteLength);
  if (at === undefined) return false;
  to.bytes.set(body, at);
  to.commit();
  return true;
}

it("delivers messages of all lengths in order, with their headers, however often the ring wraps around", () => {
  const { writer, reader, sent, received } = ends(1 << 10);
  const [to, from] = [writer(), reader()];
  const random = seededRandom(1);
  const waiting: { header: number; body: Uint8Array }[] = [];
  let written = 0;
  for (let step = 0; step < 4_000; step++) {
    if (random() < 0.5) {
      const body = Uint8Array.from({ length: Math.floor(random() * 300) }, (_, at) => step + at);
      sent[3] = step;
      if (write(to, body)) {
        waiting.push({ header: step & 255, body });
        written++;
      }
    } else {
      const body = from.read();
      const next = waiting.shift();
      expect(body).toEqual(next?.body);
      if (next !== undefined) expect(received[3]).toBe(next.header);
    }
  }
  expect(written).toBeGreaterThan(1_000);
});

it("refuses a message that does not fit, and accepts it once there is space", () => {
  const { writer, reader } = ends(256);
  const [to, from] = [writer(), reader()];
  expect(write(to, new Uint8Array(121))).toBe(false);
  expect(write(to, new Uint8Array(120))).toBe(true);
  expect(write(to, new Uint8Array(120))).toBe(true);
  expect(write(to, new Uint8Array(0))).toBe(false);
  expect(from.read()?.byteLength).toBe(120);
  expect(write(to, new Uint8Array(0))).toBe(true);
  expect([from.read()?.byteLength, from.read()?.byteLength, from.read()]).toEqual([120, 0, undefined]);
});

it("continues after its writer or its reader was replaced", () => {
  const { writer, reader } = ends(256);
  write(writer(), Uint8Array.of(1));
  write(writer(), Uint8Array.of(2));
  expect([...(reader().read() ?? [])]).toEqual([1]);
  expect([...(reader().read() ?? [])]).toEqual([2]);
});

it("delivers every message intact from one thread to another", async () => {
  const ringBytes = 1 << 12;
  const memory = new SharedArrayBuffer(ringBufferBytes(ringBytes));
  const module = new URL("../../src/base/bytes/ring-buffer.ts", import.meta.url).href;
  const program = `
    const { workerData: memory } = require("node:worker_threads");
    (async () => {
      const { RingWriter } = await import(${JSON.stringify(module)});
      const writer = new RingWriter(memory, 0, ${ringBytes}, new Uint8Array(4));
      for (let number = 0; number < 5_000; ) {
        const at = writer.begin(number % 700);
        if (at === undefined) continue;
        writer.bytes.fill(number++, at, at + ((number - 1) % 700));
        writer.commit();
      }
    })();`;
  const worker = new Worker(program, { eval: true, workerData: memory });
  onTestFinished(() => worker.terminate().then(() => {}));
  let failure: unknown;
  worker.once("error", (error) => {
    failure = error;
  });
  const from = new RingReader(memory, 0, ringBytes, new Uint8Array(4));
  for (let number = 0; number < 5_000;) {
    const body = from.read();
    if (body === undefined) {
      if (failure !== undefined) throw failure;
      await new Promise((resolve) => setImmediate(resolve));
      continue;
    }
    if (body.byteLength !== number % 700 || body.some((byte) => byte !== (number & 255))) {
      expect.fail(`message ${number} is ${body.byteLength} bytes of ${body[0]}`);
    }
    number++;
  }
});
