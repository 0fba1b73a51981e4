import { basename } from "node:path";
import { type Method, methodText } from "./skeleton-method.ts";

/** The types of `flotilla/testing` that the skeleton uses. */
const TYPES = [
  "AppendEntriesArgs",
  "AppendEntriesReply",
  "Environment",
  "InstallSnapshotArgs",
  "InstallSnapshotReply",
  "RequestVoteArgs",
  "RequestVoteReply",
];

const METHODS: readonly Method[] = [
  {
    name: "constructor",
    comment: `Starts a peer, for the first time or after a crash.
3A: set up the state of Figure 2, and a timer that starts an election when no leader is heard.
3C: restore what you have saved, from env.persister.readState(). From then on, save whatever must
    survive a crash with env.persister.save(), before any message depends on it.
3D: go on from env.persister.readSnapshot(). The service has already restored itself from it.`,
    parameters: { env: "Environment" },
    body: "this.env = env;",
  },
  {
    name: "getState",
    comment: "3A: the current term, and whether this peer believes that it is the leader.",
    parameters: {},
    returns: "{ term: number; isLeader: boolean }",
    body: "return { term: 0, isLeader: false };",
  },
  {
    name: "requestVote",
    comment: `3A: answer a candidate (Figure 2, §5.2).
3B: consider the candidate's log (§5.4.1).`,
    parameters: { args: "RequestVoteArgs" },
    returns: "RequestVoteReply",
  },
  {
    name: "appendEntries",
    comment: `3A: answer a leader's heartbeat (Figure 2, §5.2).
3B: take its entries (§5.3), and pass each committed entry to env.apply({ index, command }), in order.`,
    parameters: { args: "AppendEntriesArgs" },
    returns: "AppendEntriesReply",
  },
  {
    name: "start",
    comment: `3B: a leader appends the command to its log, and returns its index and term without waiting for
    the commit. Any other peer returns undefined. The first index is 1; append no entries of your own.`,
    parameters: { command: "unknown" },
    returns: "{ index: number; term: number } | undefined",
  },
  {
    name: "snapshot",
    comment: `3D: \`data\` is the service's state up to and including \`index\`. Save it, and discard those entries (§7).
    The service may call this from within env.apply().`,
    parameters: { index: "number", data: "Uint8Array" },
    returns: "void",
  },
  {
    name: "installSnapshot",
    comment: `3D: take a leader's snapshot (Figure 13, in one piece), and pass it to
    env.apply({ index, term, snapshot }) if the service is behind it.`,
    parameters: { args: "InstallSnapshotArgs" },
    returns: "InstallSnapshotReply",
  },
];

/** The text of a solution with nothing solved: TypeScript, or JavaScript with JSDoc types, as the file's name says. */
export function skeletonFor(fileName: string): string {
  const isTyped = !/\.[cm]?js$/i.test(fileName);
  const imports = isTyped
    ? `import type {\n${TYPES.map((type) => `  ${type},\n`).join("")}} from "flotilla/testing";`
    : `// @ts-check\n${TYPES.map((type) => `/** @typedef {import("flotilla/testing").${type}} ${type} */`).join("\n")}`;
  const isCommonJs = /\.cjs$/i.test(fileName);
  return `// Your Raft. Figures and sections are those of the extended paper, https://raft.github.io/raft.pdf.
// The guide is node_modules/flotilla/docs/lab/raft.md.
//
//   npx flotilla lab --raft ${basename(fileName)} 3A
//
// Peers are numbered from 0 to env.peers - 1, and this one is env.me. To send a request:
//
//   const reply = await this.env.call(peer, "requestVote", args); // undefined if a message is lost
//
// Use setTimeout, Date.now, Math.random and console.log as usual: time is virtual, and every run can be repeated.

${imports}

${isCommonJs ? "module.exports =" : "export default"} class Raft {
${isTyped ? "  readonly env: Environment;\n\n" : ""}${METHODS.map((method) => methodText(method, isTyped)).join("\n\n")}
}
`;
}
