import type { Model } from "../../../../src/testing/index.ts";

type Clock = Model<number, string, number>;

export const timed: Clock = { name: "timed", init: () => 0, step: (_state, _input, _output, { time }) => time };

const recursive = (state: number, _input: string, _output: unknown, depth = 0) => state + depth;
export const ownParameter: Clock = { name: "recursive", init: () => 0, step: recursive };

export const next: number | undefined = ownParameter.step(0, "tick", 1);
