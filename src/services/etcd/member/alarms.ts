import { EtcdError, refusal } from "../errors.ts";
import type { Message } from "../proto/messages.ts";

type Alarm = Message<"AlarmMember">;

/** The most alarms of one kind, since clients can choose any member id. */
const MAX_ALARMS = 1_000;

/**
 * The alarms of all members. Clients can raise them too, to test how their programs react. They last until a client
 * disarms them or the process exits.
 */
export class Alarms {
  /** The ids of the members that have each kind of alarm. */
  readonly #members = new Map<Alarm["alarm"], Set<bigint>>([
    ["NOSPACE", new Set()],
    ["CORRUPT", new Set()],
  ]);

  /** The alarms of one kind; all alarms for NONE. */
  get(kind: Alarm["alarm"]): Alarm[] {
    return [...this.#members]
      .filter(([alarm]) => kind === "NONE" || alarm === kind)
      .flatMap(([alarm, members]) => Array.from(members, (memberID) => ({ memberID, alarm })));
  }

  /**
   * @returns the alarm; undefined for NONE, which raises nothing.
   * @throws EtcdError when the kind is unknown, or has too many alarms.
   */
  activate({ memberID, alarm }: Alarm): Alarm | undefined {
    if (alarm === "NONE") return undefined;
    const members = this.#members.get(alarm);
    if (members === undefined) {
      throw new EtcdError("INVALID_ARGUMENT", `unknown alarm type ${alarm}: use NOSPACE or CORRUPT`);
    }
    if (members.size >= MAX_ALARMS && !members.has(memberID)) {
      throw new EtcdError("RESOURCE_EXHAUSTED", `there are ${MAX_ALARMS} ${alarm} alarms already: disarm some`);
    }
    members.add(memberID);
    return { memberID, alarm };
  }

  /** @returns the alarm, if it was active. */
  deactivate(alarm: Alarm): Alarm | undefined {
    return this.#members.get(alarm.alarm)?.delete(alarm.memberID) ? alarm : undefined;
  }

  /** @throws EtcdError while a NOSPACE alarm is active. */
  checkSpace(): void {
    if (this.#members.get("NOSPACE")?.size) throw refusal("noSpace");
  }

  /** @throws EtcdError while a CORRUPT alarm is active, which blocks reads and writes. */
  checkCorruption(): void {
    if (this.#members.get("CORRUPT")?.size) throw refusal("corrupt");
  }
}
