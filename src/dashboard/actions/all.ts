import { TASKS, TIMERS } from "../data/work.ts";
import type { Action } from "./action.ts";
import { call } from "./call.ts";
import { edit } from "./edit.ts";
import { erase, purge } from "./erase.ts";
import { pause, resume } from "./pause.ts";
import { skip } from "./skip.ts";
import { takeBack } from "./take-back.ts";
import { workAction } from "./work.ts";

export const ACTIONS: readonly Action[] = [
  ...[TASKS, TIMERS].flatMap((kind) => [workAction(kind, "retry"), workAction(kind, "cancel")]),
  pause,
  resume,
  skip,
  edit,
  takeBack,
  call,
  erase,
  purge,
];
