/** Reads the files that users write, replaces files safely, and escapes text for terminals and shells. */
export { replaceFile, type ReplaceOptions } from "./replace-file.ts";
export { type InputFile, withInputFile, withScratchFile } from "./scratch-file.ts";
export { escapeControls, escapeControlsInLines, shellWord } from "./terminal-text.ts";
export { inputError, type InputLine, inputName, readInput, readLines, readTextFile } from "./text-input.ts";
export {
  isPlainNumber,
  MACHINE_TAGS,
  machineJson,
  mapFields,
  RECORD_TAGS,
  showMachineValue,
  showNumber,
  type Tag,
  tagOf,
  toTaggedJson,
} from "./tagged-json.ts";
