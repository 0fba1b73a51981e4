// `npm start`: runs `flotilla demo` from the quick build.
import { quickBuild } from "./builds/quick.mjs";
import { launchFlotilla } from "./launch.mjs";

await launchFlotilla(await quickBuild(), ["demo", ...process.argv.slice(2)]);
