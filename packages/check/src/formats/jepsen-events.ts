import { type History, HistoryRecorder } from "../history.ts";
import { checkEvent, type EventFields, fieldsOf, nameOf } from "./event.ts";
import { record, type WrittenEvent } from "./line-reader.ts";

/**
 * Records the events of a history that Jepsen saved. There, `fail` means only that the operation
 * had no effect: a failed `cas` may have timed out, so it proves nothing about the register.
 *
 * @throws CheckError `BAD_FORMAT`, `BAD_HISTORY` or `BAD_MODEL`, with the line number.
 */
export function recordJepsenEvents(events: readonly WrittenEvent[]): History {
  const allFields = events.map(fieldsOf);
  const hasKeysInValues = allFields.filter(({ type }) => nameOf(type) === "invoke").every(hasKeyInValue);
  const openKeys = new Map<unknown, unknown>();
  const recorder = new HistoryRecorder();
  for (const [index, written] of events.entries()) {
    let fields = allFields[index]!;
    if (hasKeysInValues) {
      // The end of a call that failed may have an error instead of the pair.
      const hasPair = isPair(fields.value) && ["invoke", "ok"].includes(nameOf(fields.type));
      const [key, value] = hasPair
        ? (fields.value as readonly unknown[])
        : [openKeys.get(fields.process), fields.value];
      openKeys.set(fields.process, key);
      fields = { ...fields, key, value };
    }
    const event = checkEvent(fields, written);
    if (event === null) continue;
    record(recorder, event.type === "fail" ? { ...event, type: "not-applied" } : event, written.line);
  }
  return recorder.history();
}

/** Whether a call has the `[key value]` with which `jepsen.independent` tests many registers at once. */
function hasKeyInValue({ f, key, value }: EventFields): boolean {
  if (key !== undefined || !isPair(value)) return false;
  return nameOf(f) === "cas" ? isPair(value[1]) : ["read", "write"].includes(nameOf(f));
}

function isPair(value: unknown): value is readonly [unknown, unknown] {
  return Array.isArray(value) && value.length === 2;
}
