import { checkHome, ownModule } from "../../home.ts";
import { OBJECT_VERSIONS } from "../../machine/offers.ts";
import type { BackupHeader } from "../../storage/backup/backup-format.ts";
import type { OpenBackup } from "../../storage/backup/read-backup.ts";

/** A cluster from before the kinds were recorded is recognized by the version of its state. */
export function holdsObjects({ machineKinds, state }: BackupHeader): boolean {
  if (machineKinds !== undefined && machineKinds.join() !== "objects") return false;
  return state?.index ? state.version >= OBJECT_VERSIONS : machineKinds !== undefined;
}

/**
 * The same backup, whose parts throw `ERR_MACHINE_MODULE` where objects of a later format begin. The check belongs to the
 * object store, and is loaded by its URL like that.
 */
export async function refusingLaterFormats(backup: OpenBackup): Promise<OpenBackup> {
  if (!holdsObjects(backup.header)) return backup;
  checkHome();
  const { href } = ownModule("services/object/upgrade/later-format");
  const check: { default: (backup: OpenBackup) => OpenBackup["parts"] } = await import(/* @vite-ignore */ href);
  return {
    get header() {
      return backup.header;
    },
    parts: check.default(backup),
  };
}
