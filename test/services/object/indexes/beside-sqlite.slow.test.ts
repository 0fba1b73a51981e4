import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, inject, test } from "vitest";
import { seededRandom } from "../../../../src/base/random.ts";
import { open } from "../../../../src/index.ts";
import { encodeValue } from "../../../../src/services/object/classes/index-key.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { isInstalled } from "../../../fixtures/programs.ts";
import classes from "../fixtures/help-desk.ts";
import { exportOf } from "../transfer.ts";

const TICKETS = 2_500;
const PATIENT = { timeoutMs: 60_000 };
const STATUSES = ["open", "pending", "closed"];
const AGENTS = ["ada", "bob", "cy", null];
const TAGS = ["a", "b", "c"];

const literal = (value: unknown) => (typeof value === "string" ? `'${value}'` : String(value));

describe.skipIf(!isInstalled("sqlite3"))("beside SQLite", () => {
  test("pages, counts and sums agree, with writes and crashes between the pages", async () => {
    const random = seededRandom(inject("seed"));
    const below = (limit: number) => Math.floor(random() * limit);
    const pick = <Item>(items: readonly Item[]) => items[below(items.length)] as Item;
    const file = join(temporaryFolder(), "tickets.db");
    const sql = (input: string) =>
      JSON.parse(execFileSync("sqlite3", ["-bail", "-json", file], { input }).toString() || "[]");
    sql("create table tickets (id text primary key, number, status, agent, minutes, tags)");
    await using app = await open(classes);

    async function write(ids: number[]): Promise<void> {
      const statements: string[] = [];
      const calls = ids.map((id) => {
        if (random() < 0.1) {
          statements.push(`delete from tickets where id = '${id}'`);
          return app.Ticket.delete(`${id}`, PATIENT);
        }
        const [number, status, agent, minutes] = [
          below(500),
          pick(STATUSES),
          pick(AGENTS),
          pick([null, below(99) / 4]),
        ];
        const tags = Array.from({ length: below(4) }, () => pick(TAGS));
        const row = [`${id}`, number, status, agent, minutes, JSON.stringify(tags)];
        statements.push(`replace into tickets values (${row.map(literal)})`);
        const fields = { number, status, minutes, assignee: agent && { id: agent }, tags: pick([tags, new Set(tags)]) };
        return app.Ticket.get(`${id}`, PATIENT).set({ ...fields, customer: "ann" });
      });
      await Promise.all(calls);
      sql(`begin; ${statements.join(";")}; commit`);
    }
    await write(Array.from({ length: TICKETS }, (_, id) => id));

    for (let round = 0; round < 12; round++) {
      const [tag, from, reverse, limit] = [pick([undefined, ...TAGS]), below(100), random() < 0.5, pick([90, 1_000])];
      const [status, agent] = [[pick(STATUSES), pick(STATUSES)], pick(AGENTS)];
      const index = tag === undefined ? "byNumber" : "byTag";
      const range = { where: tag === undefined ? [] : ["acme", tag], from, filter: { status, "assignee.id": agent } };
      const matches = `from tickets where number >= ${from} and status in (${status.map(literal)}) and agent is ${literal(agent)}
        ${tag === undefined ? "" : `and '${tag}' in (select value from json_each(tags))`}`;
      const [beyond, order] = reverse ? ["<", "desc"] : [">", "asc"];
      for (let after: string | undefined; ;) {
        const options = { ...range, reverse, limit, after, select: ["number"] };
        const rest = after === undefined ? "" : `and (number, id) ${beyond} (${positionOf(after)})`;
        const rows = sql(`select id, number ${matches} ${rest} order by number ${order}, id ${order} limit ${limit}`);
        const expected = rows.map(({ id, number }: { id: string; number: number }) => ({ id, fields: { number } }));
        expect((await app.Ticket.get("reader", PATIENT).search(index, options)).items).toEqual(expected);
        const { items, next } = await app.Ticket.find(index, { ...options, ...PATIENT } as never);
        expect(items).toEqual(next === undefined ? expected : expected.slice(0, items.length));
        if (next === undefined) break;
        // Nothing before the cursor was skipped.
        const read = `select count(*) as count ${matches} ${rest} and not (number, id) ${beyond} (${positionOf(next)})`;
        expect(sql(read)).toEqual([{ count: items.length }]);
        after = next;
        await write(Array.from({ length: 30 }, () => below(TICKETS)));
        if (random() < 0.2) await (await app.supervisor.leader()).crash();
      }
      const count = await app.Ticket.count(index, { ...range, ...PATIENT } as never);
      const sum = await app.Ticket.sum(index, "minutes", { ...range, ...PATIENT } as never);
      expect([{ count, sum }]).toEqual(sql(`select count(*) as count, total(minutes) as sum ${matches}`));
    }
  });

  test("the guide's recipe loads an export", async () => {
    const [directory, cwd] = [temporaryFolder(), temporaryFolder()];
    await using app = await open(classes, { directory });
    for (const [at, id] of ["ada", 'b"o|\tb', "ada"].entries())
      await app.Ticket.get(`${at}`).set({ assignee: { id }, minutes: 5, customer: "two\nlines\x1f" });
    writeFileSync(join(cwd, "data.jsonl"), `${(await exportOf(directory)).join("\n")}\n`);
    const guide = readFileSync(new URL("../../../../docs/objects/indexes.md", import.meta.url), "utf8");
    const [recipe = ""] = /^sqlite3 .*?^SQL$/ms.exec(guide) ?? [];
    expect(execFileSync("sh", ["-c", recipe], { cwd }).toString()).toBe('ada|2|10\nb"o|\tb|1|5\n');
  });
});

/** The number and the id in a cursor, as SQL. */
function positionOf(cursor: string): string {
  const key = Buffer.from(cursor.slice(8), "base64url").toString();
  const number = Array.from({ length: 500 }, (_, at) => at).find((at) => key.includes(encodeValue(at) as string));
  return `${number}, '${key.split(encodeValue(number) as string)[1]}'`;
}
