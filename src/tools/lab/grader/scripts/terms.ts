// The rules about terms, for every kind of message in every role. The scripts of all parts draw on these tables.

import type { LabEntry } from "../../../testing/lab-solution.ts";
import type { Reply, Request, Role } from "../events.ts";
import { DUTIES } from "./duties.ts";
import { type Answer, agree, type Script, type Stage } from "./stage.ts";

const LATER_TERM = "§5.1, Figure 2: a server that sees a later term adopts it and becomes a follower";
export const STALE = "§5.1, Figure 2: a server rejects a request of an earlier term, and replies with its own term";
export const saves = (what: string) => `§5.1, Figure 2: a server saves ${what} before it replies or relies on it`;

const ROLES: readonly Role[] = ["follower", "candidate", "leader"];
/** With the peer, a majority of five. */
const VOTERS = [1, 2];
/** The peer whose replies are late. */
const SLOW = 3;
/** Leaves room for the peer's own elections. */
const GAP = 100;

type Log = readonly LabEntry[];
const lose: Answer = () => undefined;

/** A message of a later term has reached the peer. */
interface Sighting {
  readonly term: number;
  /** The peer's reply, if the message was a request. */
  readonly reply?: Reply | undefined;
  /** Whether a correct peer may disregard the message. */
  readonly isOptional?: boolean;
  /** Whether the peer still has its vote in that term, and knows of no leader. */
  readonly isOpen?: boolean;
}

/** One way for a peer to learn of a later term. */
export interface TermCase {
  /** Continues "saw the term in ". */
  readonly message: string;
  /** Gives the peer a known log, whatever the earlier cases have left. */
  prepare(s: Stage): Promise<Log>;
  play(s: Stage, log: Log): Promise<Sighting>;
}

const noEntries = async (): Promise<Log> => [];

/** Two entries that are never committed, and that the next case overwrites. */
async function twoEntries(s: Stage): Promise<Log> {
  const leader = s.leader(1, { adds: 2 });
  await leader.store();
  return leader.log;
}

async function newSnapshot(s: Stage): Promise<Log> {
  const leader = s.leader(1, { log: s.committed, adds: 2 });
  await leader.restore(leader.log.length);
  return leader.log;
}

/** A leader of the term sends a heartbeat, which the peer's log matches. */
function heartbeat(s: Stage, log: Log, term = s.laterTerm()) {
  return s.leader(1, { term, log }).append({ after: log.length });
}

/** Takes the peer into a role, in a new term. Nobody answers it there. */
async function become(s: Stage, role: Role, log: Log): Promise<void> {
  s.answer = lose;
  await heartbeat(s, log);
  if (role === "candidate") await s.candidacy();
  if (role === "leader") await s.elect(VOTERS, lose);
  s.answer = lose;
}

const whileIn = (role: Role) => `while it was ${role === "leader" ? role : `a ${role}`}`;

/** The cases of a request, one for each role. */
function requests(
  message: string,
  prepare: TermCase["prepare"],
  send: (s: Stage, term: number, log: Log, role: Role) => Promise<Omit<Sighting, "term">>,
): TermCase[] {
  return ROLES.map((role) => ({
    message: `${message} ${whileIn(role)}`,
    prepare,
    async play(s, log) {
      await become(s, role, log);
      const term = s.laterTerm(GAP);
      return { term, ...(await send(s, term, log, role)) };
    },
  }));
}

/** The cases of an `appendEntries` whose leader has `shared` of the peer's two entries, and two of its own. */
function appends(message: string, shared: number, after: number): TermCase[] {
  return requests(message, twoEntries, async (s, term, log) => ({
    reply: await s.leader(1, { term, log: log.slice(0, shared), adds: 2 }).append({ after }),
  }));
}

/** A peer may disregard candidates while it has a leader (§6), and for a while after its timer was reset. */
async function askForVote(s: Stage, term: number, role: Role) {
  const isOptional = role !== "candidate";
  for (const end = s.now + 5000; ; await s.pause()) {
    const reply = await s.requestVote(1, term);
    if (reply?.voteGranted) return { reply };
    if (isOptional || s.term >= term || s.now >= end) return { reply, isOptional, isOpen: reply !== undefined };
  }
}

/**
 * The cases of a reply. One is prompt. The others arrive when the peer has another role or term than at its request, and
 * may be dropped unread.
 * @param provoke makes the peer send its requests to `answer`, until `isSent`.
 */
function replies(
  message: string,
  prepare: TermCase["prepare"],
  isMeant: (request: Request) => boolean,
  provoke: (s: Stage, answer: Answer, isSent: () => boolean) => Promise<void>,
): TermCase[] {
  const refusal = ({ method }: Request, term: number): Reply => {
    if (method === "installSnapshot") return { term };
    return method === "requestVote" ? { term, voteGranted: false } : { term, success: false };
  };
  const prompt: TermCase = {
    message: `a reply to its ${message}`,
    prepare,
    async play(s, log) {
      await become(s, "follower", log);
      let term = 0;
      const answer: Answer = (request) => {
        if (!isMeant(request)) return undefined;
        term ||= s.laterTerm(GAP);
        return refusal(request, term);
      };
      await provoke(s, answer, () => term > 0);
      s.answer = answer;
      return { term, isOpen: true };
    },
  };
  const late = ROLES.map(
    (role): TermCase => ({
      message: `a late reply to its ${message} ${whileIn(role)}`,
      prepare,
      async play(s, log) {
        await become(s, "follower", log);
        const delayed: { term: number }[] = [];
        const answer: Answer = (request) => {
          if (request.to !== SLOW || !isMeant(request)) return undefined;
          const reply = refusal(request, 0);
          delayed.push(reply);
          return s.hold(reply);
        };
        await provoke(s, answer, () => s.held > 0);
        s.answer = lose;
        if (s.isLeader) await become(s, role, s.committed);
        else if (role === "follower") await heartbeat(s, log, s.term);
        else await (role === "leader" ? s.elect(VOTERS, lose, answer) : s.candidacy());
        s.answer = lose;
        const term = s.laterTerm(GAP);
        for (const reply of delayed) reply.term = term;
        s.release();
        return { term, isOptional: true, isOpen: true };
      },
    }),
  );
  return [prompt, ...late];
}

/** The peer leads, and compacts a new entry that only `followers` have. The straggler thus needs the snapshot. */
export async function leaveBehind(s: Stage, onSnapshot: Answer, followers = [1], straggler = 2): Promise<void> {
  await s.elect();
  let isSent = false;
  let follower = lose;
  s.answer = (request) => {
    if (followers.includes(request.to)) return agree(request);
    if (request.to !== straggler) return undefined;
    if (request.method !== "installSnapshot") return follower(request);
    isSent = true;
    return onSnapshot(request);
  };
  s.committed = [...s.committed, s.start()];
  await s.commitment(s.committed.length);
  await s.snapshot();
  // A leader may wait for a rejection before it sends a snapshot.
  if (!(await s.within(1000, () => isSent))) follower = s.realFollower(straggler);
  await s.reach(`send its snapshot to peer ${straggler}`, () => isSent);
}

/** Every kind of message that can bring a later term. */
export const TERM_CASES = {
  heartbeats: requests("an appendEntries request", noEntries, async (s, term) => ({
    reply: await heartbeat(s, [], term),
  })),
  voteRequests: requests("a requestVote request", noEntries, (s, term, _, role) => askForVote(s, term, role)),
  voteReplies: replies(
    "requestVote",
    noEntries,
    ({ method }) => method === "requestVote",
    async (s, answer, isSent) => {
      s.answer = answer;
      await s.candidacy();
      await s.reach("ask every peer for its vote", isSent);
    },
  ),
  heartbeatReplies: replies(
    "appendEntries",
    noEntries,
    ({ method }) => method === "appendEntries",
    async (s, answer, isSent) => {
      await s.elect();
      s.answer = (request) => answer(request) ?? agree(request);
      await s.requireOfLeader(DUTIES.heartbeat, "send a heartbeat to each follower", isSent);
    },
  ),
  withEntries: [
    ...requests("the requestVote of a candidate with an outdated log", twoEntries, (s, term, _, role) =>
      askForVote(s, term, role),
    ),
    ...appends("an appendEntries request with entries", 2, 2),
    ...appends("an appendEntries request with a prevLogIndex beyond its log", 2, 3),
    ...appends("an appendEntries request with a conflicting prevLogTerm", 1, 2),
    ...replies(
      "appendEntries with entries",
      twoEntries,
      (request) => request.method === "appendEntries" && request.args.entries.length > 0,
      async (s, answer, isSent) => {
        await s.elect(VOTERS, lose);
        // A leader may probe with heartbeats before it sends entries.
        s.answer = (request) => answer(request) ?? (request.to === SLOW ? agree(request) : undefined);
        s.start();
        await s.requireOfLeader(DUTIES.replicate, `send its entry to peer ${SLOW}`, isSent);
      },
    ),
  ],
  snapshots: [
    ...requests("an installSnapshot request", newSnapshot, async (s, term, log) => ({
      reply: await s.leader(1, { term, log, adds: 1 }).install(log.length + 1),
    })),
    ...requests("an installSnapshot request that it did not need,", newSnapshot, async (s, term, log) => ({
      reply: await s.leader(1, { term, log }).install(log.length - 1),
    })),
  ],
  snapshotReplies: replies(
    "installSnapshot",
    newSnapshot,
    ({ method }) => method === "installSnapshot",
    async (s, answer) => {
      await leaveBehind(s, answer, VOTERS, SLOW);
      s.stop(SLOW);
    },
  ),
};

/** Checks a peer that has adopted the term of a sighting. */
type Check = (s: Stage, sighting: Sighting, message: string, log: Log) => Promise<void>;

/** Plays each case once for each check. Nobody votes for the peer in the later term. */
function eachCase(rule: string, cases: readonly TermCase[], checks: readonly Check[]): Omit<Script, "name" | "title"> {
  const pairs = checks.flatMap((check) => cases.map((one) => ({ ...one, check })));
  async function play(s: Stage): Promise<void> {
    await s.candidacy();
    for (const { message, prepare, play, check } of pairs) {
      s.answer = lose;
      s.note(`next: a later term in ${message}`);
      const log = await prepare(s);
      const sighting = await play(s, log);
      const { term, isOptional } = sighting;
      const hasAdopted = await s.within(isOptional ? 100 : 1000, () => s.term >= term);
      if (!hasAdopted && isOptional) continue;
      s.forbid(!hasAdopted, `saw term ${term} in ${message}, but is still in term ${s.term}.`, LATER_TERM);
      await check(s, sighting, message, log.length > s.committed.length ? log : s.committed);
    }
  }
  return { rule, peers: 5, cases: pairs.length, play };
}

/** The peer does not lead the term, and its election timer runs. */
const expectFollower: Check = async (s, { term }, message) => {
  const saw = `saw term ${term} in ${message}`;
  let isUsurping = false;
  s.answer = ({ method, args }) => {
    isUsurping ||= method !== "requestVote" && args.term === term;
    return undefined;
  };
  const leadsIt = () => s.isLeader && s.term === term;
  await s.within(50, () => !leadsIt());
  s.forbid(leadsIt(), `${saw}, but says that it leads that term, which it never won.`);
  s.forbid(await s.within(500, () => isUsurping), `${saw}, but sent a heartbeat in a term that it never won.`);
  s.history = `Before that, it ${saw}.`;
  if (s.lastCampaign <= term) await s.candidacy();
  s.history = "";
};

/** A sticky peer (§6) may refuse its vote, but then it also refuses the next term at the same instant. */
const expectNewVote: Check = async (s, { term, isOpen }, message, log) => {
  if (!isOpen) return;
  s.answer = lose;
  const best = s.leader(4, { term: term - 1, log, adds: log.length > 0 ? 1 : 0 }).log;
  const { now } = s;
  if ((await s.ask(4, term, best)) || s.term > term) return;
  s.forbid(
    (await s.ask(4, s.laterTerm(), best)) && s.now === now && s.lastCampaign <= term,
    `saw term ${term} in ${message}, and refused the first up-to-date candidate of that term. A new term clears votedFor.`,
    DUTIES.vote,
  );
};

/** The term must be saved once the peer has stated it in a reply, and no sooner. */
const expectSaved: Check = async (s, { term, reply }, message, log) => {
  s.answer = lose;
  const isStated = reply?.term === term;
  if (!isStated && (await heartbeat(s, log, term)).term !== term) return;
  await expectTermKept(s, term, isStated ? message : `${message}, and answered a heartbeat of that term`);
  if (reply === undefined || !("voteGranted" in reply) || !reply.voteGranted) return;
  const did = `granted ${message}, and after a restart voted for peer 2 in the same term.`;
  s.forbid(await s.ask(2, term, log), did, saves("votedFor"));
};

/** A script in which each case must make the peer a follower of the later term, with a new vote. */
export const deposes = (cases: readonly TermCase[]) => eachCase(LATER_TERM, cases, [expectFollower, expectNewVote]);

/** A script in which the later term of each case must survive a restart. */
export const savesTerm = (cases: readonly TermCase[]) => eachCase(saves("currentTerm"), cases, [expectSaved]);

async function expectTermKept(s: Stage, term: number, source: string): Promise<void> {
  await s.restart();
  const reply = await s.leader(4, { term: term - 1, log: s.committed }).append({ after: s.committed.length });
  s.forbid(
    reply.term < term,
    `learned of term ${term} from ${source}, but after a restart it followed a leader of term ${term - 1}.`,
  );
}

/** A request of an earlier term must leave a leader in office. */
export async function expectLeaderUnmoved(s: Stage, request: string, send: () => Promise<unknown>): Promise<void> {
  const term = await s.elect();
  await send();
  s.forbid(s.term < term, `led term ${term}, but went back to term ${s.term} at ${request} of an earlier term.`);
  s.forbid(s.term === term && !s.isLeader, `led term ${term}, but stepped down at ${request} of an earlier term.`);
}
