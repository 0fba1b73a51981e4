import type { HoldAction, ManualFault } from "./manual-fault.ts";

/** The line of code that injects a fault, for a test with a `supervisor`. */
export function codeOf(fault: Exclude<ManualFault, HoldAction>): string {
  switch (fault.kind) {
    case "link": {
      const rule = fault.blocked ? "{ blocked: true }" : "{}";
      return `await supervisor.faults.link(${quoted(fault.from)}, ${quoted(fault.to)}, ${rule});`;
    }
    case "partition":
      return `await supervisor.faults.partition(${fault.groups.map((group) => `[${group.map(quoted).join(", ")}]`).join(", ")});`;
    case "all":
      return `await supervisor.faults.all(${objectCode(fault.rule)});`;
    case "disk":
      return `await supervisor.faults.disk(${quoted(fault.peer)}, ${objectCode(fault.disk)});`;
    case "heal":
      return "await supervisor.faults.heal();";
    case "command":
      return "await supervisor.propose(command);";
    case "add":
      return `await supervisor.addPeer(${fault.learner ? "{ learner: true }" : ""});`;
    case "promote":
    case "remove":
      return `await supervisor.${fault.kind}Peer(${quoted(fault.peer)});`;
    case "transfer":
      return `await supervisor.transferLeadership(${quoted(fault.peer)});`;
    case "destroy":
      return [
        `await supervisor.peer(${quoted(fault.peer)}).stop();`,
        `await rm(join(supervisor.directory, ${quoted(fault.peer)}), { recursive: true });`,
        `await supervisor.peer(${quoted(fault.peer)}).start().catch(() => {});`,
      ].join("\n");
    default:
      return `await supervisor.peer(${quoted(fault.peer)}).${fault.kind}();`;
  }
}

/** The literal of an object whose fields are strings, numbers or lists of numbers. */
export function objectCode(object: object): string {
  const fields = Object.entries(object).map(([name, value]) => {
    return `${name}: ${Array.isArray(value) ? `[${value.join(", ")}]` : JSON.stringify(value)}`;
  });
  return fields.length === 0 ? "{}" : `{ ${fields.join(", ")} }`;
}

function quoted(text: string): string {
  return JSON.stringify(text);
}
