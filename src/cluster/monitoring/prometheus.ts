import { isObject } from "../../base/is-object.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { strictOptions } from "../../base/options/option-names.ts";
import type { Metric, MetricLabels } from "./metrics.ts";

/** The options of `toPrometheus`. */
export interface PrometheusOptions {
  /**
   * Labels for every sample, such as `{ cluster: "orders" }`. A name consists of letters, digits and underscores, begins
   * with neither a digit nor two underscores, and is none of flotilla's own: `change`, `class`, `consumer`, `kind`, `le`,
   * `name`, `outcome`, `peer`, `queue`, `requested`, `role`, `source`, `stage`, `state` and `type`. Default: none.
   */
  readonly labels?: MetricLabels | undefined;
}

const OPTIONS = strictOptions<PrometheusOptions>("toPrometheus: ", { labels: true });
/** Prometheus reserves the names that begin with two underscores. */
const LABEL_NAME = /^(?!__)[a-zA-Z_]\w*$/;
/** The labels of all of flotilla's metrics. Many metrics have no sample at first, so the given ones do not show them all. */
const OWN_LABELS: ReadonlySet<string> = new Set([
  "change",
  "class",
  "consumer",
  "kind",
  "le",
  "name",
  "outcome",
  "peer",
  "queue",
  "requested",
  "role",
  "source",
  "stage",
  "state",
  "type",
]);

/**
 * Formats metrics in the text format of Prometheus. Serve the result with the content type `text/plain; version=0.0.4`.
 * @param metrics the result of `allMetrics` or `metrics`.
 * @throws RaftError `ERR_INVALID_OPTION` unless it is given an array, or for an invalid label.
 */
export function toPrometheus(metrics: readonly Metric[], options: PrometheusOptions = {}): string {
  if (!Array.isArray(metrics)) throw invalidOption("metrics", "an array, such as `await app.allMetrics()`", metrics);
  const labels = labelsOf(options);
  return metrics.flatMap((metric) => [...linesOf(metric, labels)].map((line) => `${line}\n`)).join("");
}

function labelsOf(options: PrometheusOptions): MetricLabels {
  OPTIONS.check(options);
  const { labels = {} } = options;
  if (!isObject(labels) || Symbol.iterator in labels) {
    throw invalidOption("labels", 'a plain object, such as { cluster: "orders" }', labels);
  }
  for (const [name, value] of Object.entries(labels)) {
    if (!LABEL_NAME.test(name)) {
      throw invalidOption("labels", "names of letters, digits and underscores, without a leading digit or __", name);
    }
    if (OWN_LABELS.has(name)) {
      throw invalidOption("labels", `names that flotilla's metrics do not use, such as app_${name}`, name);
    }
    if (typeof value !== "string") throw invalidOption(`labels.${name}`, "a string", value);
  }
  return labels;
}

function* linesOf({ name, help, kind, values }: Metric, common: MetricLabels): Generator<string> {
  const line = (suffix: string, own: MetricLabels, value: number) => {
    const taken = Object.keys(common).find((label) => Object.hasOwn(own, label));
    if (taken !== undefined) throw invalidOption("labels", `names that the metric ${name} does not have itself`, taken);
    return sample(name + suffix, { ...common, ...own }, value);
  };
  yield `# HELP ${name} ${escaped(help)}`;
  yield `# TYPE ${name} ${kind}`;
  if (kind !== "histogram") {
    for (const { labels, value } of values) yield line("", labels, value);
    return;
  }
  for (const { labels, count, sum, buckets } of values) {
    for (const bucket of buckets) yield line("_bucket", { ...labels, le: numeral(bucket.le) }, bucket.count);
    yield line("_sum", labels, sum);
    yield line("_count", labels, count);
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
