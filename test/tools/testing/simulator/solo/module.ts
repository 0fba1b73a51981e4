/** A module with a machine whose state is `this.state`. Each part is source code. */
export function moduleOf({ state = "0", apply = "return ++this.state", query = "return 0", workload = "", top = "" }) {
  return `data:text/javascript,${encodeURIComponent(`${top}
  export default class {
    version = 1; appliesSince = 1; state = ${state};
    apply(command, { time }) { ${apply}; }
    query(query) { ${query}; }
    snapshot() { return Buffer.from(JSON.stringify(this.state)); }
    restore(chunks) { this.state = JSON.parse(Buffer.concat([...chunks]).toString()); }
  }
  export const simulation = { command: () => "next", ${workload} };`)}`;
}

export const SOLO = { solo: true, threads: 0 } as const;
