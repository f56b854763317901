import type { SavedSnapshot } from "@quorate/log";
import { saveFolders, type SaveFoldersOptions } from "@quorate/server";

/** @deprecated Use `SaveFoldersOptions`. */
export interface SaveFolderOptions extends Omit<SaveFoldersOptions, "data"> {
  readonly data: string;
}

/** @deprecated Use `saveFolders`, which takes a list of folders. */
export function saveFolder(options: SaveFolderOptions): Promise<SavedSnapshot> {
  return saveFolders({ ...options, data: [options.data] });
}
