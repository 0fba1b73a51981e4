import { TASKS, TIMERS } from "../data/work.ts";
import type { Action } from "./action.ts";
import { call } from "./call.ts";
import { edit } from "./edit.ts";
import { erase, purge } from "./erase.ts";
import { pause, resume } from "./pause.ts";
import { runEarly } from "./run-early.ts";
import { skip } from "./skip.ts";
import { takeBack } from "./take-back.ts";
import { cancelWork, retryWork } from "./work.ts";

export const ACTIONS: readonly Action[] = [
  ...[TASKS, TIMERS].flatMap((kind) => [retryWork(kind), runEarly(kind), cancelWork(kind)]),
  pause,
  resume,
  skip,
  edit,
  takeBack,
  call,
  erase,
  purge,
];
