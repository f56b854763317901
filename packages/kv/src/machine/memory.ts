import type { Command } from "./command.ts";
import type { Store } from "./store.ts";

/**
 * The history keeps replaced values, so even a write that replaces one takes memory. But the history
 * has a limited number of revisions, so commands up to this size take little in all.
 */
const SMALL_COMMAND_BYTES = 1024;
/** What a change takes in the history besides its value. */
const CHANGE_BYTES = 100;

/** Returns whether `command` may create a key, lengthen a value or write more than a little. */
export function needsMemory(store: Store, command: Command): boolean {
  return countWrittenBytes(store, command) > SMALL_COMMAND_BYTES;
}

/** Returns whether `command` deletes keys or history, and writes nothing. */
export function freesSpace(command: Command): boolean {
  if (command.kind !== "transaction")
    return (
      command.kind === "delete" ||
      command.kind === "compact" ||
      (command.kind === "compareAndSet" && command.value === null)
    );
  return [...command.operations, ...command.otherwise].every((each) => each.kind === "range" || freesSpace(each));
}

/** Returns Infinity if the command may make the store larger. */
function countWrittenBytes(store: Store, command: Command): number {
  switch (command.kind) {
    case "delete":
    case "range":
    case "compact":
      return 0;
    case "append":
      return Infinity;
    case "increment":
      return store.get(command.key) === null ? Infinity : CHANGE_BYTES;
    case "put":
    case "compareAndSet": {
      if (command.value === null) return command.kind === "put" ? CHANGE_BYTES : 0;
      const { length } = command.value;
      return length > (store.get(command.key)?.value.length ?? -1) ? Infinity : CHANGE_BYTES + length;
    }
    case "transaction":
      return [...command.operations, ...command.otherwise].reduce(
        (sum, each) => sum + countWrittenBytes(store, each),
        0,
      );
  }
}
