import { runAlone } from "./helpers/run.ts";

/*
 * Measures gets and puts of records through `KvClient`, whose cache answers the gets of unchanged keys.
 *
 *     node bench/mix.ts --loads hot,zipf --outstanding 1,64 --keys 100000
 */
await runAlone("mix");
