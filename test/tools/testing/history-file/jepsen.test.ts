import { describe, expect, test } from "vitest";
import type { KeyValueOperation } from "../../../../src/tools/testing/history-file/operation.ts";
import { parseHistory } from "../../../../src/tools/testing/history-lines.ts";
import { checkLinearizable } from "../../../../src/tools/testing/linearizability/check.ts";
import { keyValueModel } from "../../../../src/tools/testing/linearizability/key-value.ts";
import { registerModelWith } from "../../../../src/tools/testing/linearizability/register.ts";

type Event = readonly [process: string, type: string, f: string, value: string];

/** The operations of several processes on one register, in order. */
const REGISTER: readonly Event[] = [
  ["0", "invoke", "write", "5"],
  [":nemesis", "info", "start", '"n1"'],
  ["1", "invoke", "read", "nil"],
  ["0", "ok", "write", "5"],
  ["1", "ok", "read", "5"],
  ["2", "invoke", "cas", "[5 7]"],
  ["3", "invoke", "cas", "[1 2]"],
  ["3", "fail", "cas", "[1 2]"],
  ["2", "info", "cas", ":timed-out"],
  ["1", "invoke", "read", "nil"],
  ["1", "ok", "read", "7"],
  ["4", "invoke", "write", "9"],
];
/** The last read returned a value that nobody wrote. */
const WRONG = REGISTER.with(10, ["1", "ok", "read", "8"]);

const CALLS = [
  { client: 0, input: { op: "put", key: "register", value: 5 }, outcome: "ok" },
  { client: 1, input: { op: "get", key: "register" }, output: 5, outcome: "ok" },
  { client: 2, input: { op: "cas", key: "register", expected: 5, value: 7 }, outcome: "unknown" },
  { client: 3, input: { op: "cas", key: "register", expected: 1, value: 2 }, outcome: "failed" },
  { client: 1, input: { op: "get", key: "register" }, output: 7, outcome: "ok" },
  { client: 4, input: { op: "put", key: "register", value: 9 }, outcome: "unknown" },
];

function maps(events: readonly Event[]): string[] {
  return events.map(
    ([process, type, f, value], index) =>
      `{:type :${type}, :f :${f}, :value ${value}, :process ${process}, :time ${100 * index}, :index ${index}}`,
  );
}

function objects(events: readonly Event[]): object[] {
  return events.map(([process, type, f, value], index) => ({
    process: process === ":nemesis" ? "nemesis" : Number(process),
    type,
    f,
    value: JSON.parse(value.replace(/^nil$|^:.*/, "null").replace(" ", ",")),
    time: 100 * index,
  }));
}

/** Each line has the prefix of its logger. */
function lines(events: readonly Event[], before: string): string {
  return events.map(([process, type, f, value]) => `${before}${process}\t:${type}\t:${f}\t${value}\n`).join("");
}

function withoutTimes(history: readonly KeyValueOperation[]): unknown[] {
  return history.map(({ call, return: end, ...rest }) => rest);
}

async function verdict(text: string): Promise<string> {
  return (await checkLinearizable(parseHistory(text), keyValueModel)).verdict;
}

describe("reads the history of a register", () => {
  test.each<[string, (events: readonly Event[]) => string]>([
    ["history.edn", (events) => maps(events).join("\n")],
    ["a vector of maps", (events) => `[${maps(events).join("\n ")}]\n`],
    ["a list of records", (events) => `(${maps(events).map((map) => `#jepsen.history.Op${map}`)})`],
    ["maps with comments", (events) => `; of Tuesday\n${maps(events).join(" ; then\n")}`],
    ["maps that take several lines", (events) => maps(events).join("\n").replaceAll(", ", ",\n  ")],
    [
      "JSON lines",
      (events) =>
        objects(events)
          .map((event) => JSON.stringify(event))
          .join("\n"),
    ],
    ["a JSON array", (events) => JSON.stringify(objects(events), undefined, 2)],
    ["JSON with Clojure's colons", (events) => JSON.stringify(objects(events)).replace(/"(?=[a-z]+")/g, '":')],
    ["history.txt", (events) => lines(events, "")],
    ["history.txt with spaces for tabs", (events) => lines(events, "").replaceAll("\t", "    ")],
    ["a log of today", (events) => lines(events, "INFO [2024-01-06 15:07:52,664] jepsen worker 0 - jepsen.util ")],
    ["jepsen.log", (events) => lines(events, "2016-05-02 10:00:00,001{GMT}\tINFO\t[jepsen worker 2] jepsen.util: ")],
    [
      "a log of 0.3.12",
      (events) => lines(events, "2026-08-03 09:15:02,417{GMT}\tINFO\t[jepsen worker 2] jepsen.print: "),
    ],
    ["an old log", (events) => lines(events, "INFO  jepsen.util - ")],
    [
      "a log with other lines in it",
      (events) => lines(events, "WARN jepsen.core - oh\n\tat Thread.java:8\nINFO jepsen.util - "),
    ],
  ])("as %s", async (_, write) => {
    expect(withoutTimes(parseHistory(write(REGISTER)))).toEqual(CALLS);
    expect(await verdict(write(REGISTER))).toBe("ok");
    expect(await verdict(write(WRONG))).toBe("illegal");
  });
});

describe("the order", () => {
  const event = (type: string, f: string, value: string, more = "") =>
    `{:process 1 :type :${type} :f :${f} :value ${value}${more}}`;
  const times = (text: string) => parseHistory(text).map(({ call, return: end }) => [call, end]);

  test("is by time, whatever the order of the lines is", () => {
    const sorted = [...maps(REGISTER)].sort();
    expect(sorted).not.toEqual(maps(REGISTER));
    expect(parseHistory(sorted.join("\n"))).toEqual(parseHistory(maps(REGISTER).join("\n")));
    expect(times(maps(REGISTER).join("\n")).slice(0, 2)).toEqual([
      [0, 300],
      [200, 400],
    ]);
  });

  test("without times is by index, or by line", () => {
    const write = [event("invoke", "write", "1", " :index 0"), event("ok", "write", "1", " :index 1")];
    const read = [event("invoke", "read", "nil", " :index 2"), event("ok", "read", "1", " :index 3")];
    expect(times([...write, ...read].join("\n"))).toEqual([
      [1, 2],
      [3, 4],
    ]);
    expect(withoutTimes(parseHistory([...read, ...write].join("\n")))).toEqual(
      withoutTimes(parseHistory([...write, ...read].join("\n"))),
    );
  });

  test("is kept between events of the same time or line", async () => {
    for (const time of ["", " :time 5"]) {
      const write = event("invoke", "write", "1", time) + event("ok", "write", "1", time);
      expect(await verdict(write + event("invoke", "read", "nil", time) + event("ok", "read", "nil", time))).toBe(
        "illegal",
      );
      expect(await verdict(write + event("invoke", "read", "nil", time) + event("ok", "read", "1", time))).toBe("ok");
    }
  });
});

describe("independent keys", () => {
  const op = (process: number, f: string, invoked: string, ended = invoked) =>
    `{:process ${process} :type :invoke :f :${f} :value ${invoked}}\n{:process ${process} :type :ok :f :${f} :value ${ended}}\n`;

  test("are parts of one history", () => {
    const text =
      op(0, "write", "[1 5]") +
      op(0, "read", "[1 nil]", "[1 5]") +
      op(0, "cas", '["1" [nil 2]]') +
      op(0, "read", "[:a nil]");
    expect(parseHistory(text).map(({ input, output }) => [input, output])).toEqual([
      [{ op: "put", key: "1", value: 5 }, undefined],
      [{ op: "get", key: "1" }, 5],
      [{ op: "cas", key: '"1"', value: 2 }, { swapped: true }],
      [{ op: "get", key: ":a" }, null],
    ]);
  });

  test("are distinguished from pairs as values of one register", () => {
    const text = op(0, "write", "[1 5]") + op(0, "read", "nil", "[1 5]") + op(0, "cas", "[[1 5] [1 6]]");
    expect(parseHistory(text).map(({ input, output }) => [input, output])).toEqual([
      [{ op: "put", key: "register", value: [1, 5] }, undefined],
      [{ op: "get", key: "register" }, [1, 5]],
      [{ op: "cas", key: "register", expected: [1, 5], value: [1, 6] }, { swapped: true }],
    ]);
    const swaps = op(0, "cas", "[3 [1 2]]");
    expect(parseHistory(swaps)).toMatchObject([{ input: { key: "3", expected: 1, value: 2 } }]);
    expect(parseHistory(op(0, "cas", "[3 4]"))).toMatchObject([{ input: { key: "register", expected: 3, value: 4 } }]);
    expect(parseHistory(op(0, "write", "[3 4]"))).toMatchObject([{ input: { key: "3", value: 4 } }]);
  });

  test("may have versions, as in Jepsen's tests of etcd", async () => {
    const text =
      op(0, "read", "[1 [nil nil]]") +
      op(0, "write", "[1 [nil 5]]", "[1 [1 5]]") +
      op(0, "cas", "[1 [nil [5 6]]]", "[1 [2 [5 6]]]") +
      op(0, "read", "[1 [nil nil]]", "[1 [2 6]]");
    expect(parseHistory(text).map(({ input, output }) => [input, output])).toEqual([
      [{ op: "get", key: "1" }, null],
      [
        { op: "set", key: "1", value: 5 },
        { ok: true, version: 1 },
      ],
      [{ op: "cas", key: "1", expected: 5, value: 6 }, { swapped: true }],
      [
        { op: "entry", key: "1" },
        { value: 6, version: 2 },
      ],
    ]);
    expect(await verdict(text)).toBe("ok");
    expect(await verdict(text.replace("[2 6]", "[3 6]"))).toBe("illegal");
  });
});

test("a write of nil deletes, and events may have a field for the key", () => {
  const event = { process: "a", key: "k", time: 1 };
  const text = [
    { ...event, type: "invoke", f: "write", value: null },
    { ...event, type: "ok", f: "write", value: null },
    { ...event, type: "invoke", f: "delete" },
  ];
  expect(parseHistory(JSON.stringify(text)).map(({ client, input }) => [client, input])).toEqual([
    ["a", { op: "delete", key: "k" }],
    ["a", { op: "delete", key: "k" }],
  ]);
});

test("errors that Clojure printed are ignored", () => {
  const text = `{:process 1, :type :invoke, :f :write, :value 1}
{:process 1, :type :info, :f :write, :value 1, :error #<SocketTimeoutException java.net.SocketTimeoutException: Read <1> s>,
 :exception {:via [{:type java.net.SocketTimeoutException, :message "Read
timed out", :at [java.net.SocketInputStream socketRead0 "SocketInputStream.java" -2]}]
 :trace #object[clojure.core$_PLUS_ 0x5a "clojure.core$_PLUS_@5a"], :re #"a\\d+" :var #'clojure.core/map :chars [\\a \\newline \\(]}}
{:process 2, :type :invoke, :f :read, #_:value #_9 :x 1}`;
  expect(parseHistory(text)).toMatchObject([
    { client: 1, outcome: "unknown" },
    { client: 2, input: { op: "get" }, call: 6 },
  ]);
});

describe("names the line of", () => {
  const INVOKE = "{:process 1 :type :invoke :f :write :value 1}\n";
  test.each([
    [
      "list-append",
      "{:process 1 :type :invoke :f :txn :value [[:append 1 2]]}",
      /^line 2: f: expected read, write, cas or delete, got :txn/,
    ],
    [
      "bank",
      "{:process 2 :type :invoke :f :transfer :value {:from 1}}",
      /^line 2: f: expected read, write, cas or delete, got :transfer/,
    ],
    [
      "an unknown operation",
      "{:process 2 :type :invoke :f :frob}",
      /^line 2: f: expected read, write, cas or delete, got :frob$/,
    ],
    [
      "two operations of a process at once",
      INVOKE,
      /^line 2: process 1 invokes an operation before the one on line 1 has completed$/,
    ],
    [
      "a completion without an invocation",
      "{:process 2 :type :ok :f :read :value 1}",
      /^line 2: process 2 completes an operation that it has not invoked/,
    ],
    [
      "an invalid type",
      '{:process 2 :type "ok." :f :read}',
      /^line 2: type: expected invoke, ok, fail or info, got 'ok\.'$/,
    ],
    ["a type that is missing", "{:process 2 :f :read}", /^line 2: type: missing$/],
    ["a process that is missing", "{:type :ok :f :read :value 1}", /^line 2: process: missing$/],
    [
      "an invalid time",
      "{:process 2 :type :invoke :f :read :time 0.5}",
      /^line 2: time: expected a whole number of nanoseconds .*, got 0.5$/,
    ],
    [
      "a map that is cut off",
      "{:process 2 :type :invoke :f",
      /^line 2: truncated or invalid EDN: expected a value, got the end$/,
    ],
    ["a text that is cut off", '{:process 2 :type "invo\n}', /^line 2: truncated or invalid EDN: unterminated string$/],
    ["a key without a value", "{:process 2 :type}", /^line 2: invalid EDN: a map has a key without a value: ':type'$/],
    ["a wrong bracket", "{:process 2 :value [1}}", /^line 2: invalid EDN: expected a value, got '}}'$/],
    ["a wrong number", "{:process 2 :value 12abc}", /^line 2: invalid EDN: expected a value, got '12abc}'$/],
    ["what is no map", "[1 :a]", /^line 2: expected a map, got 1$/],
    [
      "a whole call among invocations and completions",
      "{:client 2 :op :get :key k :output 1 :call 1 :return 2}",
      /^line 2: complete calls are mixed with/,
    ],
    ["deep nesting", `{:process 2 :value ${"[".repeat(1e6)}`, /^line 2: values nested more than 257 deep$/],
    ["deep tags", `{:process 2 :value ${"#a ".repeat(1e6)}`, /^line 2: values nested more than 257 deep$/],
    ["deep discards", `{:process 2 :value ${"#_".repeat(1e6)}`, /^line 2: values nested more than 257 deep$/],
  ])("%s", (_, bad, message) => {
    expect(() => parseHistory(INVOKE + bad)).toThrow(
      expect.objectContaining({ code: "ERR_INVALID_HISTORY", message: expect.stringMatching(message) }),
    );
  });

  test("an invalid value in a log, and a line of history.txt that is no operation", () => {
    expect(() => parseHistory("0\t:invoke\t:write\t[1")).toThrow(/^line 1: truncated or invalid EDN/);
    expect(() => parseHistory("\n0\t:invoke\t:write\t1\nhello")).toThrow(
      /^line 3: expected a process, .*, got 'hello'$/,
    );
  });
});

describe("an event of several lines", () => {
  const text = (...more: string[]) =>
    ["0\t:invoke\t:write\t3", ...more, "1\t:invoke\t:read\tnil", "1\t:ok\t:read\t3"].join("\n");

  test.each(["\n", "\r\n"])("may have an error that continues, with the line ending %j", (ending) => {
    const history = text("0\t:info\t:write\t3\tERROR: not confirmed\n  Detail: none\nHint: try again");
    expect(parseHistory(history.replaceAll("\n", ending)).map(({ outcome }) => outcome)).toEqual(["unknown", "ok"]);
  });

  test.each(["", "INFO jepsen.print: "])("may have a value that continues, after %j", (prefix) => {
    const history = `${prefix}0\t:invoke\t:cas\t[3\n 4]\n${prefix}0\t:ok\t:cas\t[3\n 4]\n`;
    expect(parseHistory(history)).toMatchObject([{ input: { op: "cas", expected: 3, value: 4 }, outcome: "ok" }]);
  });

  test.each(["2\t:inv", "\t:ok\t:read\t3", "2 :okay :read 3", "2"])("does not hide the damaged event %j", (damaged) => {
    expect(() => parseHistory(text("0\t:info\t:write\t3\tERROR", damaged))).toThrow(/^line 3: expected a process/);
  });

  test("does not let a truncated value run into the next event", () => {
    expect(() => parseHistory('0\t:invoke\t:write\t"a\n0\t:ok\t:write\t"a"\n')).toThrow(/^line 1: .*unterminated/);
  });
});

test("a register can have a first value", async () => {
  const read = [{ client: 0, input: { op: "read" }, output: 0, outcome: "ok", call: 1, return: 2 }] as const;
  const verdictOf = async (first: unknown) => (await checkLinearizable(read, registerModelWith(first))).verdict;
  expect([await verdictOf(0), await verdictOf(1), await verdictOf(null)]).toEqual(["ok", "illegal", "illegal"]);
});
