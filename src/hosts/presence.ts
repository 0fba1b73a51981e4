import type { Clock } from "./clock.ts";
import type { Mark } from "./digests.ts";
import type { KeyValue, Place } from "./stored-log.ts";

/** How long a host waits for the answers of the others, in milliseconds. One that was killed has a key for a while, and gives none. */
const ANSWER_MS = 1_000;

/** What a host says of itself. */
export interface Report {
  /** A revision from its start. Of two hosts that disagree, the one with the later stops. */
  readonly joined: number;
  /** The log's time when it wrote this. Missing while it does not know that. */
  readonly time?: number | undefined;
  readonly marks: readonly Mark[];
  /** Whether it stops, and will put no more batches. */
  readonly isLeaving: boolean;
}

/** The value of a host's key, in JSON. That of an earlier version of flotilla is empty. */
interface Published extends Report {
  /** Whether the others are to publish theirs at once. */
  readonly isAsking: boolean;
  /** The revision of the last question that it has seen. */
  readonly answers: number;
}

/** The surroundings of a {@link Presence}. */
export interface PresenceOptions extends Place {
  readonly clock: Clock;
  readonly host: string;
  readonly lease: () => bigint | undefined;
  readonly report: () => Report;
  /** Another host has published a report. All batches that it has applied were applied here before. */
  readonly onReport: (report: Report, host: string) => void;
}

/** Publishes this host's report under its key in `hosts/`, and takes those of the others from the watch. */
export class Presence {
  readonly #options: PresenceOptions;
  readonly #key: string;
  /** The latest report of each host since a question of this one. */
  readonly #questions = new Set<{ readonly reports: Map<string, Published>; onReport(): void }>();
  #lastQuestion = 0;
  #isDue = false;
  #isPublishing = false;

  constructor(options: PresenceOptions) {
    this.#options = options;
    this.#key = options.layout.host(options.host);
  }

  /** Whether the last attempt to publish has failed. */
  get isDue(): boolean {
    return this.#isDue;
  }

  /** Publishes the present report, after the one that is in flight. */
  publish(): void {
    this.#isDue = true;
    if (!this.#isPublishing) void this.#publishDue();
  }

  /**
   * Asks the other hosts for their reports, and waits briefly.
   * @returns the answers, and the revision of the question.
   * @throws EtcdError; it makes one attempt.
   */
  async ask(): Promise<{ readonly reports: Report[]; readonly revision: number }> {
    const { requests, layout, clock } = this.#options;
    const question = { reports: new Map<string, Published>(), onReport() {} };
    this.#questions.add(question);
    try {
      const revision = await this.#put(true);
      const { kvs } = await requests.etcd.call("Range", layout.hosts);
      const others = kvs.filter(({ key, value }) => key !== this.#key && parse(value)?.isLeaving === false);
      const answerOf = ({ key }: KeyValue) => {
        const report = question.reports.get(key);
        return report !== undefined && (report.answers >= revision || report.isAsking) ? [report] : [];
      };
      await new Promise<void>((resolve) => {
        question.onReport = () => others.every((other) => answerOf(other).length > 0) && resolve();
        question.onReport();
        void clock.delay(ANSWER_MS).then(resolve);
      });
      return { reports: others.flatMap(answerOf), revision };
    } finally {
      this.#questions.delete(question);
    }
  }

  /** The watch has brought a host's key. */
  take({ key, value, mod_revision }: KeyValue): void {
    const report = key === this.#key ? undefined : parse(value);
    if (report === undefined) return;
    this.#options.onReport(report, Buffer.from(key.slice(this.#options.layout.hosts.key.length), "latin1").toString());
    if (report.isAsking) {
      this.#lastQuestion = Math.max(this.#lastQuestion, mod_revision);
      this.publish();
    }
    for (const question of this.#questions) {
      question.reports.set(key, report);
      question.onReport();
    }
  }

  async #publishDue(): Promise<void> {
    this.#isPublishing = true;
    try {
      while (this.#isDue) {
        this.#isDue = false;
        await this.#put(false);
      }
    } catch {
      this.#isDue = true;
    }
    this.#isPublishing = false;
  }

  /** @returns the revision; 0 if the host has no lease. */
  async #put(isAsking: boolean): Promise<number> {
    const { requests, report } = this.#options;
    const lease = this.#options.lease();
    if (lease === undefined) return 0;
    const value = Buffer.from(
      JSON.stringify({ ...report(), isAsking, answers: this.#lastQuestion } satisfies Published),
    );
    return (await requests.etcd.call("Put", { key: this.#key, value, lease })).header?.revision ?? 0;
  }
}

function parse(value: Uint8Array): Published | undefined {
  try {
    const found = JSON.parse(Buffer.from(value).toString());
    return Array.isArray(found.marks) ? found : undefined;
  } catch {
    return undefined;
  }
}
