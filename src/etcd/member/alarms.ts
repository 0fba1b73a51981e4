import { refusal } from "../errors.ts";
import type { Message } from "../proto/messages.ts";

type Alarm = Message<"AlarmMember">;

/**
 * The alarms of all members, which clients can set too, to see what their programs do then. They stay until a client disarms them, or the
 * process ends.
 */
export class Alarms {
  readonly #alarms: Alarm[] = [];

  /** Those of a kind; all for NONE. */
  get(kind: Alarm["alarm"]): Alarm[] {
    return this.#alarms.filter(({ alarm }) => kind === "NONE" || alarm === kind);
  }

  activate(alarm: Alarm): Alarm {
    const known = this.#find(alarm);
    if (known === undefined) this.#alarms.push(alarm);
    return known ?? alarm;
  }

  /** @returns the alarm that was there. */
  deactivate(alarm: Alarm): Alarm | undefined {
    const known = this.#find(alarm);
    if (known !== undefined) this.#alarms.splice(this.#alarms.indexOf(known), 1);
    return known;
  }

  #find({ memberID, alarm }: Alarm): Alarm | undefined {
    return this.#alarms.find((other) => other.memberID === memberID && other.alarm === alarm);
  }

  /** @throws EtcdError when there is no space for anything more. */
  checkSpace(): void {
    if (this.get("NOSPACE").length > 0) throw refusal("noSpace");
  }

  /** @throws EtcdError when the members are said to differ, so that nothing may be read or written. */
  checkCorruption(): void {
    if (this.get("CORRUPT").length > 0) throw refusal("corrupt");
  }
}
