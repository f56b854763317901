/** The commands with the empty key, which concern a keyed machine itself. A field tells their kind. */
import { type Check, checkList, commandVersions, type Versions } from "@quorate/base";
import { KEY_LIST_MAX, type KeyedConvertCommand, type RestartTimers } from "./definition.ts";
import { checkRoomEdit, isRoomEdit, type RoomEdit } from "./room-edits.ts";
import {
  checkRoomUpload,
  isRunRecordPiece,
  isRoomUpload,
  type RunRecordPiece,
  type RoomUpload,
} from "./room-uploads.ts";

interface CommandsByKind {
  convert: KeyedConvertCommand[1];
  edit: RoomEdit;
  upload: RoomUpload;
  outcomePiece: RunRecordPiece;
  restartTimers: RestartTimers;
}
type Kind = keyof CommandsByKind;
type MachineCommand = CommandsByKind[Kind];

export const machineCommandVersions: Versions<unknown, "log"> = commandVersions<unknown, "log", Kind>(kindOf, {
  convert: { since: { log: 3 } },
  edit: { since: { log: 3 } },
  upload: { since: { log: 4 } },
  outcomePiece: { since: { log: 6 } },
  restartTimers: { since: { log: 7 } },
});

function kindOf(given: unknown): Kind {
  const command = given as MachineCommand;
  if (isRoomEdit(command)) return "edit";
  if (isRoomUpload(command)) return "upload";
  if (isRunRecordPiece(command)) return "outcomePiece";
  if (isRestart(command)) return "restartTimers";
  command satisfies CommandsByKind["convert"];
  return "convert";
}

/** In stored entries, a command that also has `convert` is of that kind. */
export function isRestart(command: unknown): command is RestartTimers {
  return typeof command === "object" && command !== null && "restartTimers" in command && !("convert" in command);
}

/** Only deployed rooms take a `RunRecordPiece`, and check it themselves. */
export function checkMachineCommand(command: unknown, checkKey: Check<string>): MachineCommand {
  if (isRoomEdit(command)) return checkRoomEdit(command);
  if (isRoomUpload(command)) return checkRoomUpload(command);
  const checkKeys = checkList(checkKey, KEY_LIST_MAX);
  if (isRestart(command)) return { restartTimers: checkKeys(command.restartTimers) };
  const { convert } = (command ?? {}) as { readonly convert?: unknown };
  if (convert === undefined) checkKey("");
  return { convert: checkKeys(convert) };
}
