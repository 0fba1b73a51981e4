import { invalidOption } from "../base/invalid-option.ts";
import type { Metric, MetricLabels } from "./metrics.ts";

/**
 * Formats metrics in the text format of Prometheus. Serve the result with the content type `text/plain; version=0.0.4`.
 * @param metrics the result of `allMetrics` or `metrics`.
 * @throws RaftError `ERR_INVALID_OPTION` unless it is given an array.
 */
export function toPrometheus(metrics: readonly Metric[]): string {
  if (!Array.isArray(metrics)) throw invalidOption("metrics", "an array, such as `await app.allMetrics()`", metrics);
  return metrics.flatMap((metric) => [...linesOf(metric)].map((line) => `${line}\n`)).join("");
}

function* linesOf({ name, help, kind, values }: Metric): Generator<string> {
  yield `# HELP ${name} ${escaped(help)}`;
  yield `# TYPE ${name} ${kind}`;
  if (kind !== "histogram") {
    for (const { labels, value } of values) yield sample(name, labels, value);
    return;
  }
  for (const { labels, count, sum, buckets } of values) {
    for (const bucket of buckets) yield sample(`${name}_bucket`, { ...labels, le: numeral(bucket.le) }, bucket.count);
    yield sample(`${name}_sum`, labels, sum);
    yield sample(`${name}_count`, labels, count);
  }
}

function sample(name: string, labels: MetricLabels, value: number): string {
  const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(text).replaceAll('"', '\\"')}"`);
  return `${name}${pairs.length > 0 ? `{${pairs.join(",")}}` : ""} ${numeral(value)}`;
}

/** The format has no other escapes, so JSON's `\t` would be an error. */
function escaped(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
}

function numeral(value: number): string {
  return value === Number.POSITIVE_INFINITY ? "+Inf" : value === Number.NEGATIVE_INFINITY ? "-Inf" : String(value);
}
