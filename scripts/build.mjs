// Builds the package into `dist`: that of the repository, or that of the folder given as the argument.
import { updateDist } from "./builds/dist.mjs";

await updateDist(process.argv[2]);
