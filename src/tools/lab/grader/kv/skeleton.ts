import { type Method, methodText } from "../skeleton-method.ts";

/** The types of `flotilla/testing` that the skeleton uses. */
const TYPES = ["ApplyMessage", "KvClerkEnvironment", "KvServerEnvironment"];

const SERVER: readonly Method[] = [
  {
    name: "constructor",
    comment: `Starts a server, for the first time or after a crash. Its Raft is env.raft.
4B: restore your state from env.readSnapshot(), which is undefined if there is no snapshot.`,
    parameters: { env: "KvServerEnvironment" },
    body: "this.env = env;",
  },
  {
    name: "handle",
    comment: `4A: answer a clerk. env.raft.start(command) returns { index, term }, or undefined if this peer
does not lead. Another command may take that index, or none at all. An exception fails the test.`,
    parameters: { request: "Request" },
    returns: "Promise<Reply>",
  },
  {
    name: "apply",
    comment: `4A: Raft passes each committed command as { index, command }, in order and on every peer.
4B: when env.raftStateSize() reaches env.maxRaftState, call env.raft.snapshot(index, data); never
    if that limit is undefined. A leader's snapshot arrives as { index, term, snapshot }.`,
    parameters: { message: "ApplyMessage" },
    returns: "void",
  },
];

const CLERK: readonly Method[] = [
  {
    name: "constructor",
    comment: "Starts a client. No other has its env.id. Servers are numbered from 0 to env.servers - 1.",
    parameters: { env: "KvClerkEnvironment<Request, Reply>" },
    body: "this.env = env;",
  },
  {
    name: "get",
    comment: `4A: the key's current value, or "" for an absent key. A clerk gets one operation at a time,
and keeps trying until a server has applied it.`,
    parameters: { key: "string" },
    returns: "Promise<string>",
  },
  {
    name: "put",
    comment: "4A: replace the key's value, exactly once.",
    parameters: { key: "string", value: "string" },
    returns: "Promise<void>",
  },
  {
    name: "append",
    comment: "4A: add to the end of the key's value, exactly once.",
    parameters: { key: "string", value: "string" },
    returns: "Promise<void>",
  },
];

const TYPESCRIPT_HEAD = `import type { ${TYPES.join(", ")} } from "flotilla/testing";

// Requests, replies and commands are JSON values. Replace \`unknown\` with shapes of your own.
type Request = unknown;
type Reply = unknown;`;

const JAVASCRIPT_HEAD = [
  "// @ts-check",
  `/** @import { ${TYPES.join(", ")} } from "flotilla/testing" */`,
  "",
  "// Requests, replies and commands are JSON values. Replace `unknown` with shapes of your own.",
  "/** @typedef {unknown} Request */",
  "/** @typedef {unknown} Reply */",
].join("\n");

/** The text of a key-value service with nothing solved: an ES module in TypeScript, or in JavaScript with JSDoc types. */
export function kvSkeleton(isTypeScript: boolean): string {
  const file = isTypeScript ? "kv.ts" : "kv.js";
  return `// Your key-value service. Sections are those of the extended Raft paper, https://raft.github.io/raft.pdf: see §7 and §8.
// The guide is node_modules/flotilla/docs/lab/key-value.md.
//
//   npx flotilla lab --kv ${file} 4A
//
// A clerk sends a request to a server's \`handle\` like this:
//
//   const reply = await this.env.call(server, request); // undefined if a message is lost or the server crashes
//
// Use setTimeout, Date.now, Math.random and console.log as usual: time is virtual, and every run can be repeated.

${isTypeScript ? TYPESCRIPT_HEAD : JAVASCRIPT_HEAD}

${classText("Server", SERVER, isTypeScript)}

${classText("Clerk", CLERK, isTypeScript)}
`;
}

function classText(name: string, methods: readonly Method[], isTypeScript: boolean): string {
  const field = isTypeScript ? [`  readonly env: ${methods[0]?.parameters["env"]};`] : [];
  const members = [...field, ...methods.map((method) => methodText(method, isTypeScript))];
  return `export class ${name} {\n${members.join("\n\n")}\n}`;
}
