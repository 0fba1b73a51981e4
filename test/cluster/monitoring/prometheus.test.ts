import { expect, test } from "vitest";
import { gauge } from "../../../src/cluster/monitoring/metrics.ts";
import { toPrometheus } from "../../../src/cluster/monitoring/prometheus.ts";
import { open } from "../../../src/index.ts";

test("labels get only the three escapes of the format", () => {
  const text = toPrometheus([gauge("lag", 'A "b"\\\n', [{ labels: { consumer: 'a"\\\n\tü' }, value: -Infinity }])]);
  expect(text).toBe('# HELP lag A "b"\\\\\\n\n# TYPE lag gauge\nlag{consumer="a\\"\\\\\\n\tü"} -Inf\n');
});

test("a histogram has buckets, a sum and a count", () => {
  const buckets = [0.5, Infinity].map((le, at) => ({ le, count: at + 1 }));
  const values = [{ labels: {}, count: 2, sum: 1.5, buckets }];
  const lines = toPrometheus([{ name: "t", help: "", unit: "seconds", kind: "histogram", values }]).split("\n");
  expect(lines.slice(2)).toEqual(['t_bucket{le="0.5"} 1', 't_bucket{le="+Inf"} 2', "t_sum 1.5", "t_count 2", ""]);
});

test("a missing await is named", () => {
  expect(() => toPrometheus(Promise.resolve([]) as never)).toThrow("await app.allMetrics()");
});

const GAUGE = [{ name: "up", help: "", kind: "gauge", values: [{ labels: { peer: "p1" }, value: 1 }] }] as never;

test("labels are added to every sample, and escaped", () => {
  const text = toPrometheus(GAUGE, { labels: { app: 'a"\\\n' } });
  expect(text).toContain('up{app="a\\"\\\\\\n",peer="p1"} 1\n');
});

test.each([{ "my-app": "a" }, { __name__: "a" }, { peer: "a" }, { app: 1 }, "app", new Map()])(
  "the labels %o are refused",
  (labels) => expect(() => toPrometheus(GAUGE, { labels } as never)).toThrow("labels"),
);

test("every label of an app's metrics is refused before any sample has it", async () => {
  class Cart {
    static indexes = { byLines: ["lines"] };
    lines = 0;
    add(): void {
      this.lines++;
    }
  }
  await using app = await open({ Cart });
  await app.consume("mailer", () => {});
  await app.Cart.get("a").add();
  await app.enqueue("mail", {});
  const samples = toPrometheus(await app.allMetrics());
  const names = new Set(samples.match(/(?<=[{,])\w+(?==")/g));
  expect([...names]).toEqual(expect.arrayContaining(["peer", "le", "kind", "queue", "consumer"]));
  for (const name of names) expect(() => toPrometheus([], { labels: { [name]: "a" } })).toThrow(`app_${name}`);
});

test("a label of a metric of the user's own is refused too", () => {
  const own = gauge("sold", "", [{ labels: { shop: "a" }, value: 1 }]);
  expect(() => toPrometheus([own], { labels: { shop: "b" } })).toThrow("the metric sold");
});
