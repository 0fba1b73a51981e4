import { setTimeout as delay } from "node:timers/promises";
import type * as flotilla from "../../src/index.ts";

// Objects whose index entries go stale in format 10, which takes a late change for one that has kept the keys.

export class Member {
  static indexes = {
    byEmail: { fields: ["contact.email"], unique: true },
    byPhone: { fields: ["contact.phone"], unique: true },
    byFee: ["contact.fee"],
  } as const;
  contact: Contact = { email: null, phone: null, fee: 0 };
  visits = 0;

  change(contact: Partial<Contact>): void {
    Object.assign(this.contact, contact);
  }

  changeLate(contact: Partial<Contact>): void {
    setTimeout(() => Object.assign(this.contact, contact));
  }

  visit(): void {
    this.visits++;
  }
}

interface Contact {
  email: string | null;
  phone: number | null;
  fee: number;
}

export type Roster = Pick<flotilla.Objects<{ Member: typeof Member }>, "Member">;

/** Leaves "ada" under her former keys, entries of the deleted "bob", and "cy" with the phone of "ada". */
export async function fillRoster({ Member: members }: Roster): Promise<void> {
  const late = { ada: { email: "ada@new", fee: 10 }, bob: { email: "bob@new", fee: 20 }, cy: { phone: 0 } };
  for (const [phone, [id, contact]] of Object.entries(late).entries()) {
    await members.get(id).change({ email: `${id}@old`, phone, fee: 1 });
    await members.get(id).changeLate(contact);
    await delay(50);
    await members.get(id).visit();
  }
  await members.delete("bob");
  const { items } = await members.find("byEmail", { where: ["bob@old"] });
  if (items.length === 0) throw new Error("this version leaves no stale entries");
}
