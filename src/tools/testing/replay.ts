import { inspect } from "node:util";
import {
  Digests,
  type RaftRecord,
  type RecordedCall,
  type RecordedMessage,
  type RecordedStep,
  type RecordStart,
} from "../../actors/recording/record.ts";
import { RecordedRaft } from "../../actors/recording/recorded-raft.ts";
import { objectWith } from "../../base/options/option-types.ts";
import { parseBatch } from "../../raft/entry.ts";
import type { Message } from "../../raft/message.ts";
import { checkArgument } from "./arguments.ts";
import { type Difference, findDifference } from "./difference.ts";
import { MemoryRecord } from "./memory-record.ts";
import { ReplayError } from "./replay-error.ts";
import { ReplayedEnvironment } from "./replayed-environment.ts";

/**
 * Feeds a peer's recorded inputs to the current version of the algorithm, and compares each step with the record:
 * effects, state, errors, and the random numbers, entries and chunks that the algorithm requests.
 * @throws ReplayError at the first step that differs from the record.
 */
export function replay(record: RaftRecord): void {
  checkArgument("replay: record", record, objectWith("one of the records of readRecords", "start", "steps"));
  const { steps } = record;
  const start = withConfigurations(record.start);
  const digests = new Digests();
  const environment = new ReplayedEnvironment(digests);
  const sink = new MemoryRecord();
  environment.answer(start.asked);
  let raft: RecordedRaft;
  try {
    const options = { ...start.options, random: environment.random };
    const targets = { sink, digests, cluster: start.cluster };
    raft = new RecordedRaft(options, start.stored, environment, { now: () => start.now }, targets);
  } catch (error) {
    throw new ReplayError(-1, "the start", String(error));
  }
  compare(-1, "the start", start, sink.record.start);
  steps.forEach((step, at) => {
    const name = describeCall(step.call);
    environment.answer(step.asked);
    let thrown: unknown;
    try {
      call(raft, step.call, digests);
    } catch (error) {
      thrown = error;
    }
    const replayed = sink.takeStep();
    if (replayed === undefined) throw new ReplayError(at, name, `the call cannot be replayed: ${String(thrown)}`);
    // An error explains more than the effects that are missing because of it, so it is compared first.
    compare(at, name, step.threw, replayed.threw);
    compare(at, name, step, replayed);
  });
}

/**
 * The algorithm reads the log if the store has no index of configurations. A record with neither that index nor those
 * reads is from a version without membership changes, or has nothing to read, so its log has no later configuration.
 */
function withConfigurations(start: RecordStart): RecordStart {
  const { stored, asked } = start;
  if (stored.configurations !== undefined || (asked?.read.length ?? 0) > 0) return start;
  return { ...start, stored: { ...stored, configurations: [] } };
}

function compare(at: number, name: string, expected: unknown, actual: unknown): void {
  const found = findDifference(expected, actual);
  if (found !== undefined) throw new ReplayError(at, name, describeDifference(found));
}

function call(raft: RecordedRaft, recorded: RecordedCall, digests: Digests): void {
  switch (recorded.kind) {
    case "step":
      raft.step(recorded.from, recorded.incarnation, messageOf(recorded.message, digests), recorded.now);
      break;
    case "propose":
      raft.propose(recorded.packed.slice(), recorded.time);
      break;
    case "changeMembership":
      raft.changeMembership(recorded.change, recorded.time, recorded.now);
      break;
    case "transferLeadership":
      raft.transferLeadership(recorded.to, recorded.now);
      break;
    case "read":
      raft.read(recorded.id);
      break;
    case "leaseIndex":
      raft.leaseIndex(recorded.now);
      break;
    case "stageChunk":
      raft.stageChunk(recorded.number, digests.standIn(recorded.data));
      break;
    case "completeSnapshot":
      raft.completeSnapshot(recorded.info, recorded.now, recorded.hold);
      break;
    case "advance":
      raft.advance(recorded.now);
      break;
    case "saved":
      raft.saved(recorded.now);
      break;
    case "peerDied":
      raft.peerDied(recorded.peer, recorded.incarnation, recorded.now);
      break;
    case "unreachable":
      raft.unreachable(recorded.peer);
      break;
    case "effects":
      raft.effects();
      break;
    default:
      recorded satisfies never;
  }
}

/**
 * Rebuilds a message. Entries are copied, because the algorithm mutates them. The record holds only a chunk's digest,
 * so the chunk is replaced by an empty array that `digests` maps to that digest.
 */
function messageOf(message: RecordedMessage, digests: Digests): Message {
  switch (message.type) {
    case "AppendEntries":
      return {
        ...message,
        batches: message.batches.map(({ bytes, firstIndex }) => {
          if (bytes === undefined)
            throw new TypeError(`the record lacks the bytes of the entries from ${firstIndex} on`);
          return parseBatch(bytes.slice());
        }),
      };
    case "InstallSnapshot":
      return { ...message, data: digests.standIn(message.data) };
    default:
      return message;
  }
}

function describeCall(call: RecordedStep["call"]): string {
  return call.kind === "step" ? `${call.message.type} from ${call.from}` : call.kind;
}

function describeDifference({ path, expected, actual }: Difference): string {
  const show = (value: unknown) => inspect(value, { depth: 3, breakLength: Number.POSITIVE_INFINITY });
  return `${path === "" ? "what it threw" : path.slice(1)} was ${show(expected)}, and is ${show(actual)}`;
}
