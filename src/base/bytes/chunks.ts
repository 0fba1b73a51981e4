/** About how many characters are written at a time. */
const WRITE_LENGTH = 64 << 10;

/** Joins short texts, so that each does not cost a write of its own. */
export async function* inChunks(texts: AsyncIterable<string>): AsyncGenerator<string> {
  let chunk = "";
  for await (const text of texts) {
    chunk += text;
    if (chunk.length < WRITE_LENGTH) continue;
    yield chunk;
    chunk = "";
  }
  yield chunk;
}
