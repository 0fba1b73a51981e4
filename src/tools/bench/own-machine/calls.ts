import type { Peer } from "../../../actors/app/peer-handle.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import { headlineOf, messageOf, printed } from "../../../base/errors/thrown.ts";
import { seededRandom } from "../../../base/random.ts";
import type { MachineOptions } from "../../../cluster/options/supervisor-options.ts";
import { clearInterval, setInterval } from "../../../timers.ts";
import type { CompletedCommand } from "../../testing/simulator/workload.ts";
import { UsageError } from "../../text/usage-error.ts";
import type { AnyCluster } from "../harness/any-cluster.ts";
import { type ProgressContext, Unmeasurable } from "../harness/bench.ts";
import { runClients } from "../harness/clients.ts";
import { clockOf } from "../harness/clock.ts";
import { LONG_TIMEOUT } from "../harness/key-value.ts";
import { isMachineError } from "../harness/tally.ts";
import { loadWorkload, type OwnMachine } from "./modules.ts";

/** The number of commands in flight while the state is filled. */
const FILLING = 64;
/** A workload sees at least this many of its latest results. All of them would fill the memory. */
const REMEMBERED = 1_000;

/** Makes the calls of the user's workload. */
export interface OwnCalls {
  readonly machine: MachineOptions<unknown>;
  propose(to: Pick<Peer, "propose">, options?: Parameters<Peer["propose"]>[1]): Promise<void>;
  query(to: Pick<Peer, "query">, options?: Parameters<Peer["query"]>[1]): Promise<void>;
  fill(cluster: AnyCluster): Promise<void>;
}

/**
 * Lends the user's workload to one run. Every run draws the same sequence of calls.
 * @throws Unmeasurable as soon as the workload throws or returns what cannot be sent.
 */
export async function withOwnCalls<Result>(
  context: ProgressContext,
  own: OwnMachine,
  run: (context: ProgressContext, calls: OwnCalls) => Promise<Result>,
): Promise<Result> {
  const workload = await loadWorkload(own);
  const broken = new AbortController();
  const signal = AbortSignal.any([context.signal, broken.signal]);
  const random = seededRandom(1);
  let count = 0;
  const earlier: CompletedCommand[] = [];
  const remember = (completed: CompletedCommand) => {
    if (earlier.push(completed) === 2 * REMEMBERED) earlier.splice(0, REMEMBERED);
  };
  const giveUp = (message: string): never => {
    broken.abort(new Unmeasurable(message));
    throw broken.signal.reason;
  };
  const call = async (name: string, make: () => unknown, send: (made: unknown) => Promise<unknown>) => {
    let made: unknown;
    try {
      made = make();
    } catch (error) {
      giveUp(`${name} threw ${printed(error)}`);
    }
    if (made instanceof Promise) {
      made.catch(() => {});
      giveUp(`${name} returned a promise: it must be synchronous`);
    }
    try {
      await send(made);
    } catch (error) {
      if (!(error instanceof RaftError && error.code === "ERR_INVALID_COMMAND")) throw error;
      giveUp(`${name} returned what cannot be sent: ${messageOf(error)}`);
    }
  };
  const nextCommand = () => workload.command(random, ++count, earlier);
  const nextQuery = () => workload.query?.(random, earlier);
  const calls: OwnCalls = {
    machine: { module: own.module, options: own.machineOptions },
    propose: (to, options) =>
      call("command(random, count)", nextCommand, async (command) =>
        remember({ command, result: (await to.propose(command, options)).result }),
      ),
    query: (to, options) => call("query(random)", nextQuery, (query) => to.query(query, options)),
    async fill({ supervisor, incidents }) {
      const unfilled = (why: string) => new Unmeasurable(`the state cannot be filled: ${why}`, incidents.take());
      const clock = clockOf(supervisor);
      const deadline = clock.now() + own.maxFillMs;
      // Without enough peers, the commands would wait for their long timeout.
      const checkPeers = () => incidents.has("failed peer") && broken.abort(unfilled("a peer has failed"));
      const timer = setInterval(checkPeers, 100);
      await runClients(() => calls.propose(supervisor, { ...LONG_TIMEOUT, signal }), {
        outstanding: FILLING,
        now: clock.now,
        isOver: (now) => count >= own.fill || now > deadline,
        onDone() {},
        async onFailure(error) {
          signal.throwIfAborted();
          // A command for which the machine throws was committed. Others may be cut short by a crash or an election,
          // which is reported as an incident.
          if (isMachineError(error) || isCutShort(error)) return;
          throw unfilled(headlineOf(error));
        },
      }).finally(() => clearInterval(timer));
      const detail = `only ${count} commands were applied in time. With --fill ${own.fill} the run waits for all.`;
      if (count < own.fill) incidents.add({ kind: "partial fill", count: 1, detail });
    },
  };
  return run({ ...context, signal }, calls)
    .catch((error: unknown) => {
      const isModule = error instanceof RaftError && error.code === "ERR_MACHINE_MODULE";
      throw isModule ? new UsageError(`--machine: ${error.message}`) : error;
    })
    .finally(() => broken.signal.throwIfAborted());
}

function isCutShort(error: unknown): boolean {
  return error instanceof RaftError && ["ERR_UNKNOWN_OUTCOME", "ERR_SUPERSEDED"].includes(error.code);
}
