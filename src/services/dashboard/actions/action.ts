import type { Context } from "../context.ts";
import type { Query, Target } from "../http/params.ts";
import type { Content } from "../view/elements.ts";
import type { Outcome } from "./started-actions.ts";

/** Something that a user can change. The URL says what it applies to, and `input` is what the user has typed. */
export interface Action {
  /** Its path, and its name in the log. */
  readonly name: string;
  /** Whether it may outlast its request. */
  readonly isLong?: true;
  /** Whether its preview may have `fields`. */
  readonly asksInPreview?: true;
  /** The page from which it is begun. */
  back(context: Context): Target;
  /** Asks for input before the preview. `input` has the values to correct, if they were refused. */
  form?(context: Context, input: URLSearchParams): Promise<Form>;
  /** Says what `run` would do, and changes nothing. */
  preview(context: Context, input: URLSearchParams): Promise<Preview>;
  run(context: Context, execution: Execution): Promise<Outcome>;
}

export interface Form {
  readonly title: string;
  readonly content?: Content;
  /** Undefined if there is nothing to fill in on this page. */
  readonly fields: Content;
  /** Further parameters for the next steps. */
  readonly query?: Query;
}

export interface Preview {
  readonly title: string;
  readonly content: Content;
  /** The label of the button; undefined if there is nothing to do. */
  readonly confirm: string | undefined;
  /** What the user fills in to confirm. */
  readonly fields?: Content;
  readonly isDestructive?: boolean;
  /** Further parameters for `run`. */
  readonly query?: Query;
  /** The page that the browser loads next by itself. */
  readonly continuesAt?: Target;
}

export interface Execution {
  readonly input: URLSearchParams;
  /** The same whenever this form is sent with these values, to any process. */
  readonly idempotencyKey: string;
  report(progress: string): void;
}
