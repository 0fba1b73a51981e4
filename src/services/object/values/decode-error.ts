import { messageOf } from "../../../base/errors/thrown.ts";
import { quote } from "../common/limits.ts";

/**
 * Ends a loop over history or events at a stored value that this code cannot decode, as when a `decode` in `static classes`
 * throws. The loop has yielded everything before it. `cause` is the decoder's error.
 */
export class DecodeError extends TypeError {
  readonly code = "ERR_UNDECODABLE";
  /** The name of the object's class, as in `open`. It and `id` are empty for the object of `replicate`. */
  readonly class: string;
  /** The id of the object. */
  readonly id: string;
  /** The position of the entry or event. Pass it as `after` to skip that, or with `reverse` as `before`. */
  readonly position: number;

  constructor(kind: "entry" | "event", place: Pick<DecodeError, "class" | "id" | "position">, cause: unknown) {
    const object = place.class === "" ? "" : ` of ${place.class} ${quote(place.id)}`;
    const problem = `the ${kind}${object} at position ${place.position} cannot be decoded: ${messageOf(cause)}`;
    super(`${problem}. Make \`static classes\` accept the value, or resume from this position`, { cause });
    this.class = place.class;
    this.id = place.id;
    this.position = place.position;
  }
}
