import { IMPORT_SNAPSHOT, type SnapshotImport } from "../../../../machine/offers.ts";
import ObjectStore from "../../store/object-store.ts";
import { ObjectImport } from "./import-snapshot.ts";

/** The object store, which also converts a snapshot of format 1. */
export default class ImportingStore extends ObjectStore {
  override [IMPORT_SNAPSHOT](): SnapshotImport {
    return new ObjectImport();
  }
}
