import { describe, expect, onTestFinished, test, vi } from "vitest";
import { LabError, simulateCluster, type TestCluster } from "../../../../src/tools/testing/index.ts";

type Chunks = Iterable<Uint8Array>;
const textOf = (...chunks: Uint8Array[]) => Buffer.concat(chunks).toString();

class Lines {
  lines: string[] = [];
  apply(line: string): unknown {
    return this.lines.push(line);
  }
  query(_: unknown) {
    return { firstIndex: 1, changes: this.lines };
  }
  snapshot() {
    return this.lines.map((line) => Buffer.from(`${JSON.stringify(line)}\n`));
  }
  restore(chunks: Chunks) {
    this.read(textOf(...chunks));
  }
  read(text: string) {
    this.lines = text
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  }
}

describe("under await using, a failure", () => {
  let count = 0;
  class Counting extends Lines {
    override apply() {
      return count++;
    }
  }
  async function run(body: (cluster: TestCluster) => Promise<unknown>) {
    await using cluster = await simulateCluster({ machine: Counting });
    await body(cluster);
  }

  test.each<[string, Parameters<typeof run>[0]]>([
    ["propose", (cluster) => cluster.propose("a")],
    ["a session", (cluster) => cluster.session().propose("a")],
    ["a helper", (cluster) => cluster.one("a", 3)],
  ])("is thrown once, by %s", async (_, body) => {
    await expect(run(body)).rejects.toBeInstanceOf(LabError);
  });

  test("is thrown and printed by the disposal if no call has thrown it", async () => {
    const print = vi.spyOn(console, "error").mockImplementation(() => {});
    onTestFinished(() => print.mockRestore());
    const ended = run(async (cluster) => {
      const leader = await cluster.leader();
      await cluster.faults.all({ delayMs: [5, 5] });
      expect(await cluster.begin(leader.id, "a")).toBeDefined();
      while ((await leader.status()).state === "up");
    });
    await expect(ended).rejects.toBeInstanceOf(LabError);
    expect(print.mock.calls).toEqual([[expect.stringContaining("different results")]]);
  });
});

test("a wrong answer is found even if it looks like the changes of the key-value map", async () => {
  class Forgetful extends Lines {
    override restore(chunks: Chunks) {
      Array.from(chunks);
    }
  }
  await using cluster = await simulateCluster({ machine: Forgetful, peers: 1 });
  await cluster.one("a", 1);
  await cluster.peer("p1").snapshot();
  await cluster.restart("p1");
  await expect(cluster.query({ op: "changes", after: 0 })).rejects.toThrow("different answers");
});

describe("the boundaries of chunks", () => {
  async function run(machine: typeof Lines) {
    const cluster = await simulateCluster({ machine, peers: 1 });
    for (const line of ["a", "größer", "c"]) await cluster.propose(line);
    await cluster.stop();
  }

  test.each([
    class ReadsTheFirst extends Lines {
      override restore([first = new Uint8Array()]: Chunks) {
        this.read(textOf(first));
      }
    },
    class ParsesEach extends Lines {
      override restore(chunks: Chunks) {
        this.lines = Array.from(chunks, (chunk) => JSON.parse(textOf(chunk)));
      }
    },
    class ParsesEachAdded extends Lines {
      beginRestore() {
        const lines: string[] = [];
        const finish = () => this.read(lines.map((line) => `${line.trim()}\n`).join(""));
        return { add: (chunk: Uint8Array) => void lines.push(textOf(chunk)), finish };
      }
    },
  ])("matter to %o", async (machine) => {
    await expect(run(machine)).rejects.toThrow("depends on the boundaries of its chunks");
  });

  test.each([
    Lines,
    class DecodesEach extends Lines {
      override restore(chunks: Chunks) {
        this.read(Array.from(chunks, (chunk) => textOf(chunk)).join(""));
      }
    },
    class Gradual extends Lines {
      beginRestore() {
        const parts: string[] = [];
        return { add: (chunk: Uint8Array) => void parts.push(textOf(chunk)), finish: () => this.read(parts.join("")) };
      }
    },
    class Unfinished extends Lines {
      override restore() {
        throw new Error("not implemented");
      }
    },
  ])("are not blamed for %o", async (machine) => {
    await expect(run(machine)).resolves.toBeUndefined();
  });
});
