import { idOf, objectOf, open } from "flotilla";

class Message {
  static indexes = { byRoom: ["room", "number"] } as const;
  room = "";
  number = 0;
  text = "";

  write(room: string, number: number, text: string): void {
    Object.assign(this, { room, number, text });
  }
}

class Room {
  count = 0;

  post(text: string): void {
    const number = ++this.count;
    objectOf(Message, `${idOf(this)}/${number}`).write(idOf(this), number, text);
  }
}

const total = Number(process.argv[2] ?? 1_000); // try 1000000
await using app = await open({ Room, Message }); // in a temporary directory
const lobby = app.Room.get("lobby");
for (let sent = 0; sent < total; sent += 500) {
  await Promise.all(Array.from({ length: 500 }, (_, at) => lobby.post(`hello ${sent + at}`)));
}

const newest = await app.Message.find("byRoom", { where: ["lobby"], reverse: true, limit: 50 });
const older = await app.Message.find("byRoom", { where: ["lobby"], reverse: true, limit: 50, after: newest.next });
console.log(newest.items[0]?.fields.text, older.items[0]?.fields.text);

let length = 0;
for await (const { fields } of app.Message.findAll("byRoom", { where: ["lobby"], limit: 1_000, select: ["text"] })) {
  length += fields.text.length;
}
console.log(`${await app.Message.count("byRoom", { where: ["lobby"] })} messages with ${length} characters`);
