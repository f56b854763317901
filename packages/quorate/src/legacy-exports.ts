/** Names that earlier releases have exported. They stay, so that programs keep working. */
export {
  /** @deprecated A restore raises the revision by more than this: read `RestoredCluster.revision`. */
  REVISION_JUMP,
} from "@quorate/server";
export { saveFolder, type SaveFolderOptions } from "./legacy/save-folder.ts";
