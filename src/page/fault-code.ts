import type { ManualFault } from "./manual-fault.ts";

/** The line of code that injects a fault, for a test with a `supervisor`. */
export function codeOf(fault: ManualFault): string {
  switch (fault.kind) {
    case "link": {
      const rule = fault.blocked ? "{ blocked: true }" : "{}";
      return `await supervisor.faults.link(${quoted(fault.from)}, ${quoted(fault.to)}, ${rule});`;
    }
    case "partition":
      return `await supervisor.faults.partition(${fault.groups.map((group) => `[${group.map(quoted).join(", ")}]`).join(", ")});`;
    case "all": {
      const fields = Object.entries(fault.rule).map(([name, value]) => {
        return `${name}: ${Array.isArray(value) ? `[${value.join(", ")}]` : value}`;
      });
      return `await supervisor.faults.all(${fields.length === 0 ? "{}" : `{ ${fields.join(", ")} }`});`;
    }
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

function quoted(text: string): string {
  return JSON.stringify(text);
}
