import { join } from "node:path";
import { loadBuild } from "../helpers/build.ts";
import { upToDate } from "../helpers/peers.ts";
import { openDatabase } from "../objects/database.ts";

/** What to open. It is sent to the contestant's process as JSON. */
export interface Setup {
  readonly engine: "flotilla" | "sqlite";
  /** A build of flotilla, or better-sqlite3. */
  readonly path: string;
  /** Whose changes are recorded: those of the accounts, or those of another class, which is called only at the start. */
  readonly recorded?: "accounts" | "others";
  readonly directory: string;
  readonly objects: number;
}

/** Accounts with three small fields. */
export interface Accounts {
  /** Creates the account if it is absent. */
  deposit(id: string, by: string): Promise<unknown>;
  /** The entries of an account, oldest first. */
  history(id: string): Promise<unknown[]>;
  /** Resolves when all copies have every change. */
  upToDate(): Promise<void>;
  stop(): Promise<void>;
}

const OTHERS = 1_000;

export async function openFlotilla({ path, recorded, directory }: Setup): Promise<Accounts> {
  class Account {
    static history = recorded === "accounts" || undefined;
    balance = 0;
    currency = "EUR";
    status = "open";
    deposit(): void {
      this.balance++;
    }
  }
  class Other extends Account {
    static override history = recorded === "others" || undefined;
  }
  const app = await (await loadBuild(path)).open({ Account, Other }, { directory });
  await Promise.all(Array.from({ length: OTHERS }, (_, at) => app.Other.get(`${at}`).deposit()));
  return {
    deposit: (id, by) => (recorded === "accounts" ? app.Account.get(id, { by }) : app.Account.get(id)).deposit(),
    async history(id) {
      const entries = [];
      for await (const entry of app.Account.history(id)) entries.push(entry);
      return entries;
    },
    upToDate: () => upToDate(app.supervisor),
    stop: () => app.stop(),
  };
}

const NOW = "cast(unixepoch('subsec') * 1000 as integer)";

/** Like a history, it keeps only what has changed. A trigger cannot know the user, so each row names its last one. */
const AUDIT = `
  create table audit (position integer primary key, id text, at integer, by text, before text, after text);
  create index byAccount on audit (id);
  create trigger created after insert on accounts begin
    insert into audit values (null, new.id, ${NOW}, new.by, null,
      json_object('balance', new.balance, 'currency', new.currency, 'status', new.status));
  end;
  create trigger changed after update of balance on accounts begin
    insert into audit values (null, new.id, ${NOW}, new.by,
      json_object('balance', old.balance), json_object('balance', new.balance));
  end`;

export function openSqlite({ path, recorded, directory }: Setup): Accounts {
  const { connection: db, write } = openDatabase(path, join(directory, "accounts.db"));
  db.exec("create table accounts (id text primary key, balance integer, currency, status, by) without rowid");
  if (recorded) db.exec(AUDIT);
  const deposit = db.prepare(`insert into accounts values (?, 1, 'EUR', 'open', ?) on conflict do
    update set balance = balance + 1, by = excluded.by`);
  const select = recorded && db.prepare("select * from audit where id = ? order by position");
  return {
    deposit: (id, by) => write(() => deposit.run(id, recorded ? by : null)),
    history: async (id) =>
      ((select?.all(id) ?? []) as { before: string; after: string }[]).map((row) => ({
        ...row,
        before: JSON.parse(row.before),
        after: JSON.parse(row.after),
      })),
    upToDate: async () => {},
    stop: async () => db.close(),
  };
}
