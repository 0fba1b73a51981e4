import { enqueue, find, idOf, open, RetryLater } from "flotilla";

type Status = "open" | "pending" | "closed";

const wordsOf = (text: string) => text.toLowerCase().match(/[\p{L}\p{N}]{1,40}/gu) ?? [];

class Ticket {
  static indexes = {
    byAge: ["createdAt"],
    byCustomer: ["customer", "status"],
    byTag: { fields: ["tags", "createdAt"], each: "tags" },
    byWord: { fields: ["words", "createdAt"], each: "words" },
  } as const;
  customer = "";
  subject = "";
  words: string[] = [];
  tags = new Set<string>();
  status: Status = "open";
  assignee: { id: string } | null = null;
  minutes = 0;
  createdAt = new Date(0);

  submit(customer: string, subject: string, tags: string[]): void {
    // The query is a part of the transaction, so the rule holds with any number of processes.
    const { items } = find(Ticket, "byCustomer", { where: [customer, "open"], limit: 3, select: [] });
    if (items.length === 3) throw new Error(`${customer} has three open tickets`);
    Object.assign(this, { customer, subject, words: wordsOf(subject), tags: new Set(tags), createdAt: new Date() });
    enqueue("mail", `ticket ${idOf(this)} was received`);
  }

  answer(agent: string, minutes: number, status: Status): void {
    this.assignee = { id: agent };
    this.minutes += minutes;
    this.status = status;
  }
}

await using app = await open({ Ticket }); // in a temporary directory
await app.Ticket.get("1").submit("ann", "Printer is on fire", ["hardware", "urgent"]);
await app.Ticket.get("2").submit("ann", "Invoice is wrong", ["billing"]);
await app.Ticket.get("3").submit("ann", "The printer needs toner", ["hardware"]);
await app.Ticket.get("4")
  .submit("ann", "One more", [])
  .catch(({ message }) => console.log(`refused: ${message}`));
await app.Ticket.get("1").answer("ada", 30, "pending");
await app.Ticket.get("2").answer("ada", 15, "closed");

const ids = ({ items }: { items: { id: string }[] }) => items.map(({ id }) => id).join(", ");
console.log(`urgent: ${ids(await app.Ticket.find("byTag", { where: ["urgent"] }))}`);
console.log(`about printers: ${ids(await app.Ticket.find("byWord", { where: ["printer"] }))}`);
const unfinished = await app.Ticket.find("byAge", { filter: { status: ["open", "pending"], "assignee.id": "ada" } });
console.log(`ada works on: ${ids(unfinished)}`);
console.log(`ada's minutes: ${await app.Ticket.sum("byAge", "minutes", { filter: { "assignee.id": "ada" } })}`);

// The mail provider allows ten requests a second, and refuses the first one all the same.
let requests = 0;
await new Promise<void>((resolve, reject) => {
  const send = () => {
    if (++requests === 1) throw new RetryLater(200);
    if (requests === 4) resolve();
  };
  app.work("mail", send, { rate: { max: 10, perMs: 1_000 } }).catch(reject);
});
console.log(`3 mails took ${requests} requests`);
